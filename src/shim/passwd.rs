//! Finds the current user without the name service.

use std::path::PathBuf;

use rustix::process::getuid;
use serde::{Deserialize, Serialize};

/// The user that the daemon runs as, and so does every job that names no other. It is looked up once, because querying
/// the name service for each run reduced runs per second by a third.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    /// The login name.
    pub name: String,
    /// The home directory.
    pub home: PathBuf,
}

/// Returns the user of this process from `/etc/passwd`, or else from `USER` and `HOME`.
pub fn current_user() -> User {
    let uid = getuid();
    let passwd = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    find(&passwd, &uid.as_raw().to_string()).unwrap_or_else(|| User {
        name: fallback_name(uid.as_raw(), std::env::var("USER").ok()),
        home: std::env::var_os("HOME").map_or_else(|| PathBuf::from("/"), PathBuf::from),
    })
}

/// Names a user who is not in `/etc/passwd`. UID 0 is always `root`: otherwise setting `USER` to another name would
/// make that user's jobs run as root.
fn fallback_name(uid: u32, from_env: Option<String>) -> String {
    match (uid, from_env) {
        (0, _) => "root".to_owned(),
        (_, Some(from_env)) => from_env,
        (uid, None) => uid.to_string(),
    }
}

fn find(passwd: &str, uid: &str) -> Option<User> {
    passwd.lines().find_map(|line| {
        let mut fields = line.split(':');
        let (name, _, number) = (fields.next()?, fields.next()?, fields.next()?);
        let home = fields.nth(2)?;
        (number == uid).then(|| User { name: name.to_owned(), home: PathBuf::from(home) })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uid_0_is_root_regardless_of_the_environment() {
        assert_eq!(fallback_name(0, Some("anna".to_owned())), "root");
        assert_eq!(fallback_name(7, Some("anna".to_owned())), "anna");
        assert_eq!(fallback_name(7, None), "7");
    }

    #[test]
    fn a_user_is_found_by_uid() {
        let passwd = "root:x:0:0:root:/root:/bin/bash\n# odd line\nwww:x:33:33:www:/var/www:/usr/sbin/nologin\n";
        let www = User { name: "www".to_owned(), home: PathBuf::from("/var/www") };
        assert_eq!(find(passwd, "33"), Some(www));
        assert_eq!(find(passwd, "3"), None);
    }
}
