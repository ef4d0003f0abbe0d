//! The identity and permissions of the client that requested a page.

use std::net::IpAddr;

use rustix::process::Uid;
use uuid::Uuid;

use super::fields::Fields;
use super::flash::Flash;
use super::sessions::key::Key;
use crate::config::HttpScope;
use crate::fleet::HostName;
use crate::http::auth::HTTP_USER;

/// Handlers receive this as an `Extension`.
#[derive(Clone, Debug)]
pub struct Viewer {
    pub scope: HttpScope,
    /// Whether the viewer can see job output, commands and parameters.
    pub sees_output: bool,
    pub identity: Identity,
    /// Protects the viewer's flash messages.
    pub key: Key,
    /// `None` for clients without a session or peer credentials. A bearer token needs no CSRF protection, because
    /// another site cannot make a client send it.
    pub csrf_token: Option<Uuid>,
    /// Whether the viewer has a session to sign out of.
    pub is_signed_in: bool,
    pub flash: Option<Flash>,
}

/// The name under which the history records the viewer's actions.
#[derive(Clone, Debug)]
pub enum Identity {
    /// A local user on the Unix socket.
    User(Uid),
    /// A token holder, with the name entered at sign-in, if any.
    Bearer {
        name: Option<String>,
        at: IpAddr,
    },
    /// The holder of a token that has a name. Unlike that, the name entered at sign-in is not verified.
    NamedToken {
        token: String,
        user: Option<String>,
    },
    Anonymous,
}

impl Viewer {
    pub fn can_write(&self) -> bool {
        self.scope == HttpScope::Write
    }

    /// Returns the fields that were just submitted for this action and target, if the action failed.
    pub fn rejected_fields(&self, action: &str, (name, value): (&str, &str)) -> Option<&Fields> {
        let form = self.flash.as_ref()?.rejected.as_ref().filter(|form| form.action == action)?;
        Some(&form.fields).filter(|fields| fields.get(name) == Some(value))
    }

    /// Returns the name for the history: `anna@web-1` for a local user, and `anna@10.0.0.7` or `ops (anna)` for a token
    /// holder.
    pub async fn display_name(&self, host: &HostName) -> String {
        match &self.identity {
            Identity::User(uid) => format!("{}@{host}", user_name(*uid).await),
            Identity::Bearer { name, at } => format!("{}@{at}", name.as_deref().unwrap_or(HTTP_USER)),
            Identity::NamedToken { token, user: None } => token.clone(),
            Identity::NamedToken { token, user: Some(user) } => format!("{token} ({user})"),
            Identity::Anonymous => HTTP_USER.to_owned(),
        }
    }
}

/// Uses a blocking thread because the name service can be slow.
async fn user_name(uid: Uid) -> String {
    let lookup = tokio::task::spawn_blocking(move || nix::unistd::User::from_uid(uid.as_raw().into()));
    let lookup = lookup.await.ok().and_then(|found| found.ok().flatten());
    lookup.map_or_else(|| uid.as_raw().to_string(), |user| user.name)
}
