//! The rules that need no server. `tests/operator/libpq` compares the rest with psql.

use std::assert_matches;

use super::*;

fn resolve(rest: &str, environment: &[(&str, &str)]) -> Result<ConnectionSettings, Diagnostic> {
    let variable =
        |name: &str| environment.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned());
    ConnectionSettings::resolve("url", &format!("postgres://{rest}"), &variable)
}

fn servers(rest: &str, environment: &[(&str, &str)]) -> String {
    resolve(rest, environment).unwrap().servers.iter().map(Server::describe).collect::<Vec<_>>().join(", ")
}

#[test]
fn hosts_and_ports_are_paired() {
    for (rest, expected) in [
        ("a", "a port 7"),
        ("a:1,b,[::1]:3/d", "a port 1, b port 5432, ::1 port 3"),
        ("a,b/d?port=2", "a port 2, b port 2"),
        ("u@/d?host=a,/run/pg,::1&port=1,2,", "a port 1, /run/pg port 2, ::1 port 5432"),
        ("%2Frun%2Fpg:1?host=b", "b port 1"),
        ("[fe80::1%25eth0]:/d", "fe80::1%eth0 port 7"),
        ("a,b?hostaddr=,192.0.2.1", "a port 5432, 192.0.2.1 port 5432"),
        ("?host=@pg", "@pg port 7"),
        ("", "x port 7, y port 7"),
    ] {
        assert_eq!(servers(rest, &[("PGHOST", "x,y"), ("PGPORT", "7")]), expected, "{rest}");
    }
}

#[test]
fn rejects_what_can_never_connect() {
    for (rest, expected) in [
        ("h:0/d", "the port in `url` has an invalid value"),
        ("h/d?port=x", "`port` in `url` has an invalid value"),
        ("${DB_HOST}/d", "the host in `url` has an invalid value"),
        ("/d?host=h:5432", "`host` in `url` has an invalid value"),
        ("/d?host=run/postgresql", "absolute socket directory"),
        (&format!("/d?host=/{}", "a".repeat(100)), "longer than 107 bytes"),
        ("h/d?hostaddr=name", "use an IP address"),
        ("a,b,c/d?port=1,2", "`host` and `port` lists"),
        ("a,b/d?hostaddr=::1", "`host` and `hostaddr` lists"),
        ("h/d?connect_timeout=10s", "without a unit"),
        ("h/d?keepalives_count=128", "at most 127"),
        ("h/d?target_session_attrs=master", "use one of any, read-write"),
        ("h/d?ssl=false", "use `sslmode` instead"),
        ("h/d?ssl_max_protocol_version=TLSv1.1", "use TLSv1.2 or TLSv1.3"),
        ("h/d?ssl_min_protocol_version=TLSv1.3&ssl_max_protocol_version=TLSv1.2", "is below"),
        ("u:%00@h/d", "the password in `url` has an invalid percent-encoding"),
        ("h/d&password=hunter2", "start the parameters with `?`"),
        ("h/d?user=u;password=hunter2", "separate them with `&`"),
        ("h/d?sslcrl=list", "revocation lists"),
        ("h/d?sslmode=require&service=production", "copy the service's settings"),
        ("h/d?sslpassword=hunter2", "openssl pkey"),
    ] {
        let message = resolve(rest, &[]).err().unwrap().to_string();
        assert!(message.contains(expected) && !message.contains("hunter2"), "{rest}: {message}");
    }
}

#[test]
fn unusual_spellings_in_a_url_are_understood() {
    let settings = resolve("u:100%@h//d?user=a+b&options=-c%20x%3Da+b&options[y]=2", &[("PGHOSTADDR", "::1")]).unwrap();
    assert_eq!((settings.user.as_deref(), settings.database.as_deref()), (Some("a+b"), Some("d")));
    assert_eq!(settings.password.unwrap().value, "100%");
    assert_eq!(settings.servers[0].address(), Address::Tcp("h".to_owned()));
    let for_driver = Vec::from_iter(::url::form_urlencoded::parse(settings.driver_query.as_bytes()));
    assert_eq!(for_driver, [("options".into(), "-c x=a+b".into()), ("options[y]".into(), "2".into())]);
    assert!(settings.warnings.is_empty());
}

#[test]
fn several_servers_must_be_writable_unless_the_url_says_otherwise() {
    let session = |rest| resolve(rest, &[]).map(|settings| (settings.session, settings.warnings.len())).unwrap();
    assert_eq!(session("a"), (SessionAttributes::Any { among_several: false }, 0));
    assert_eq!(session("a,b"), (SessionAttributes::ReadWrite, 0));
    assert_eq!(session("a,b?target_session_attrs=any"), (SessionAttributes::Any { among_several: true }, 1));
    assert_eq!(session("a?target_session_attrs=standby"), (SessionAttributes::Standby, 1));
}

#[test]
fn a_keepalive_time_enables_keepalives_unless_they_are_turned_off() {
    let tcp = |rest| resolve(rest, &[]).unwrap().tcp;
    assert_eq!(tcp("h?tcp_user_timeout=0"), TcpSettings::default());
    assert!(tcp("h?keepalives_idle=30").keepalives && !tcp("h?keepalives=0&keepalives_idle=30").keepalives);
}

#[test]
fn a_legacy_tls_parameter_never_weakens_verification() {
    let mode =
        |rest| resolve(rest, &[("PGCONNECT_TIMEOUT", "10s")]).map(|found| (found.tls.mode, found.warnings.len()));
    assert_eq!(mode("h?sslmode=verify-full&ssl=true&requiressl=0"), Ok((TlsMode::VerifyFull, 0)));
    assert_eq!(mode("h?sslmode=disable&ssl=true"), Ok((TlsMode::Require, 1)));
}

#[test]
fn a_missing_root_certificate_warns_only_where_it_disables_verification() {
    let warnings = |rest: &str| resolve(rest, &[]).unwrap().warnings;
    let missing = warnings("h?sslmode=require&sslrootcert=/missing/ca.crt");
    assert_matches!(&missing[..], [only] if only.message.contains("`sslrootcert` in `url` does not exist"));
    let file = tempfile::NamedTempFile::new().unwrap();
    assert_eq!(warnings(&format!("h?sslmode=require&sslrootcert={}", file.path().display())), []);
    assert_eq!(warnings("h?sslmode=require&sslrootcert=-----BEGIN"), []);
    assert_eq!(warnings("h?sslmode=require"), []);
    assert_eq!(warnings("h?sslmode=verify-full&sslrootcert=/missing/ca.crt"), []);
}

#[test]
fn the_socket_parameter_of_cloud_sql_is_replaced_by_host() {
    let error = validate("u:p@/d?unix_sock=/cloudsql/project:region:instance/.s.PGSQL.5432").unwrap_err();
    assert!(error.remedy().contains("use `host=/DIRECTORY`"), "{error} {}", error.remedy());
}
