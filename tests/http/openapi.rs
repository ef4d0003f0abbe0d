//! The OpenAPI document lists exactly the API paths and methods that the server routes.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::http::fixtures::Fixture;

/// Returns the paths that the sources under `folder` route, except for those of the web UI.
fn routed(folder: &Path) -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let path = entry.path();
        if path.is_dir() {
            if path.file_name().is_some_and(|name| name != "ui") {
                paths.extend(routed(&path));
            }
            continue;
        }
        let text = fs::read_to_string(&path).unwrap();
        let routes = text.split(".route(").skip(1).map(|route| route.trim_start().split('\n').next().unwrap());
        paths.extend(routes.filter_map(|route| Some(route.strip_prefix('"')?.split_once('"')?.0.to_owned())));
    }
    paths
}

#[test]
fn the_openapi_document_matches_the_routes() {
    let stage = Fixture::sqlite();
    let document = stage.listener.ask("GET", "/openapi.json", None).json();
    let described = document["paths"].as_object().unwrap();
    let routed = routed(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src/http"));
    assert!(routed.len() > 4, "{routed:?}");
    assert_eq!(routed, described.keys().cloned().collect(), "src/http/api/openapi.rs has a missing or stale path");
    for (path, item) in described {
        let answer = stage.listener.ask("OPTIONS", &path.replace(['{', '}'], ""), None);
        assert_eq!((answer.status, answer.body.len()), (204, 0), "{path}");
        let allowed: BTreeSet<_> = answer.header("allow").unwrap().split(',').map(str::to_lowercase).collect();
        let mut methods: BTreeSet<_> = item.as_object().unwrap().keys().cloned().collect();
        if methods.contains("get") {
            methods.insert("head".to_owned());
        }
        methods.insert("options".to_owned());
        assert_eq!(allowed, methods, "{path}");
        for (method, operation) in item.as_object().unwrap() {
            assert!(operation["summary"].is_string(), "{method} {path}");
            assert!(operation["responses"].as_object().unwrap().len() > 1, "{method} {path}: {operation}");
        }
    }
}
