//! Containers and unusual hosts.
