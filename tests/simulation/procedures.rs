//! Planned work as the manual describes it. Each procedure is one step, so that shortening cannot remove its excuse.

use std::sync::Arc;

use super::cluster::Cluster;
use super::operator::Operator;
use super::runtime::{Time, now, sleep_until};
use super::scenario::{Halt, SECOND};
use super::trace::NEVER;
use crate::store::test_support::LinkFault;

impl Cluster {
    pub async fn reboot(self: &Arc<Self>, operator: &Operator, host: &str, lasts: Time, expect: Option<Time>) {
        let reboot = async {
            self.until_idle(Some(host)).await;
            self.take_down(host, Halt::Stop, lasts).await;
            sleep_until(now() + 5 * SECOND).await;
        };
        operator.while_drained(host, expect, reboot).await;
    }

    pub async fn upgrade_database(&self, operator: &Operator, lasts: Time, window: Time) {
        let outage = async {
            self.until_idle(None).await;
            self.break_link(None, LinkFault::Refused, lasts).await;
        };
        tokio::join!(operator.window(None, 0, window, None), outage);
    }

    /// Waits for the runs of one host or of all, and a moment in which the operator types the next command.
    async fn until_idle(&self, host: Option<&str>) {
        sleep_until(now() + SECOND).await;
        while self.trace.lock().executions.iter().any(|it| it.end == NEVER && host.is_none_or(|host| it.host == host)) {
            sleep_until(now() + SECOND).await;
        }
        sleep_until(now() + 2 * SECOND).await;
    }
}
