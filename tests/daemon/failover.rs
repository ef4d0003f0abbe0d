//! Failover to a standby, with and without lost commits.
