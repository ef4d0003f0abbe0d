//! Hosts with different time zone rules, and updates of the rules.
