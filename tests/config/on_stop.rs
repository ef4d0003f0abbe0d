//! `on_stop`, cgroup limits and the keys that choose a host.

use crate::config::fixtures::{HEAD, job, load_valid, problems_of, secs, warnings};

#[test]
fn the_time_limit_of_on_stop_is_part_of_the_lease() {
    let outage = |keys: &str| load_valid(&job(keys)).jobs[0].timing.survived_outage();
    assert_eq!(outage("") - outage("on_stop = 'true'"), secs(10));
    assert_eq!(outage("") - outage("on_stop = ['true']\non_stop_timeout = '1m'"), secs(60));
    assert_eq!(outage("on_stop = []\n[defaults]\non_stop = 'true'"), outage(""));
    let problems = problems_of(&job("on_stop = 'true'\non_stop_timeout = '61s'"));
    assert!(
        matches!(&problems[..], [only] if only.contains(":7:1:") && only.contains("Raise `ttl` to 3m 2s")),
        "{problems:?}"
    );
}

#[test]
fn invalid_keys_are_reported_with_their_fix() {
    for (keys, expected) in [
        ("on_stop_timeout = '1s'", "no effect without `on_stop`"),
        ("on_stop = ''", "The shell command is empty"),
        ("retry_on = 'other_host'", "no effect without `retries`"),
        ("no_retry_codes = [2]", "no effect without `retries`"),
        ("retries = 1\nno_retry_codes = [256]", "from 0 to 255"),
        ("run_on = 'every'\nprefer_hosts = 'a'", "no effect without `run_on = \"one\"`"),
        ("run_on = 'every'\nbalance = 'fewest_runs'", "no effect without `run_on = \"one\"`"),
        ("balance = 'least'", "fewest_runs"),
        ("limits = { cpu_quota = 2 }", "\"200%\" for two"),
        ("limits = { cpu_quota = '0%' }", "from 1%"),
        ("limits = { tasks = 0 }", "from 1 to"),
        ("limits = { memory_max = '1K' }", "1M"),
    ] {
        let problems = problems_of(&job(keys));
        assert!(matches!(&problems[..], [only] if only.contains(expected)), "{keys}: {problems:?}");
    }
}

#[test]
fn check_suggests_a_remedy_for_work_that_outlives_the_job() {
    let advice = |keys: &str| {
        let text = format!("{HEAD}[jobs.a]\nschedule = []\n{keys}\n");
        Vec::from_iter(warnings(&text).into_iter().filter(|warning| warning.contains("can overlap with the next run")))
    };
    for (keys, expected) in [
        ("command = ['docker', 'run', '--rm', 'image']", "`docker rm -f`"),
        ("command = ['sudo', '-n', '/usr/bin/podman', 'run', 'image']", "`podman rm -f`"),
        ("shell = 'cd /srv && docker compose exec app report'", "process in the container"),
        ("command = ['/bin/bash', '-c', 'ssh db-1 backup']", "`ssh -tt`"),
        ("shell = 'PGHOST=db psql -c select | mail root'", "client_connection_check_interval"),
    ] {
        assert!(matches!(&advice(keys)[..], [only] if only.contains(expected)), "{keys}: {:?}", advice(keys));
    }
    for keys in [
        "command = ['docker', 'system', 'prune', '-f']",
        "command = ['docker', 'run', '-d', 'image']",
        "command = ['docker', 'run', 'image']\non_stop = 'true'",
        "command = ['docker', 'run', 'image']\non_stop = []",
        "command = ['ssh', '-tt', 'db-1', 'backup']",
        "command = ['rsync', '-e', 'ssh', 'a', 'b:']",
        "command = ['psql']\nenv = { PGOPTIONS = '-c client_connection_check_interval=1s' }",
        "shell = 'echo docker run'",
    ] {
        assert_eq!(advice(keys), [""; 0], "{keys}");
    }
}

#[test]
fn check_warns_about_several_preferred_hosts_in_one_string() {
    assert!(warnings(&job("prefer_hosts = 'a,b'")).concat().contains(r#"a list: ["a", "b"]"#));
}

#[test]
fn on_stop_local_needs_on_stop_except_as_a_default() {
    let problems = problems_of(&job("on_stop_local = true"));
    assert!(matches!(&problems[..], [only] if only.contains("no effect without `on_stop`")), "{problems:?}");
    for keys in ["on_stop = 'true'\non_stop_local = true", "on_stop_local = false", "[defaults]\non_stop_local = true"]
    {
        assert_eq!(problems_of(&job(keys)), [""; 0], "{keys}");
    }
}
