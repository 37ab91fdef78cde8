//! The dashboard's query for the requests of one Route in the access logs. The agent keeps none of them.

use gateway_inspect::access_log::{AccessLogReader, AccessLogRequest, AccessLogSetup, LogCoverage, LogSelection};
use gateway_proto::v1::Target;
use tonic::{Request, Status};

use super::explain_service::{ExplainService, evidence_scope};
use crate::access::inspection::require_pod_logs;
use crate::evidence::history::unix_seconds;

/// The most lines that one query reads, from all proxies together.
const MAX_LINES: usize = 10_000;

/// What the ends of the access logs have about one Route.
pub(crate) struct LoggedRequests {
    /// Their paths have no query string.
    pub(crate) requests: Vec<AccessLogRequest>,
    pub(crate) coverage: LogCoverage,
    /// Why requests may be missing or wrong.
    pub(crate) gaps: Vec<String>,
}

impl ExplainService {
    /// The logged requests of a Route in the last `seconds`. The sender needs the same permissions as for `logs`.
    pub(crate) async fn logged_requests(
        &self,
        request: Request<Target>,
        seconds: u64,
    ) -> Result<LoggedRequests, Status> {
        let (requester, target) = self.receive(request).await?;
        let translated = self.translated().await?;
        let outcome = &translated.outcome;
        let (kind, key) = self.readable_target(&translated, &target, &requester).await?;
        let mut reader = AccessLogReader::new(LogSelection {
            route: Some(format!("{}/{key}/", kind.kind().to_lowercase())),
            namespace: None,
            since: unix_seconds().map(|now| now.saturating_sub_unsigned(seconds).saturating_mul(1000)),
            needs_paths: true,
        });

        let fleets = evidence_scope(&translated, [(kind, key)]);
        let mut lines = Vec::new();
        for ir_key in fleets.keys() {
            // If the namespace of the proxies is unknown, only a permission for all namespaces is enough.
            let pods = self.evidence.pods_of(outcome, ir_key).unwrap_or_default();
            require_pod_logs(&requester, &pods.namespace).await?;
            if let Some(ir) = outcome.translation.xds.get(&**ir_key) {
                reader.add_setup(&AccessLogSetup::of(ir_key, ir.access_log.as_ref()));
            }
            for tail in self.evidence.log_tails(outcome, ir_key, MAX_LINES / fleets.len()).await {
                match tail {
                    Ok(of_proxy) => lines.extend(of_proxy),
                    Err(why) => reader.add_gap(format!("{ir_key}: {why}")),
                }
            }
        }
        Ok(parse(reader, &lines))
    }
}

fn parse(mut reader: AccessLogReader, lines: &[String]) -> LoggedRequests {
    let requests = lines.iter().filter_map(|line| reader.read(line)).collect();
    let mut gaps = reader.gaps().to_vec();
    gaps.extend(reader.unparsed_gap());
    LoggedRequests {
        requests,
        coverage: reader.coverage().clone(),
        gaps,
    }
}
