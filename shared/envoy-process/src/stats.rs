//! The paths that request statistics from Envoy. Every query of ours is built here, so that none reads all statistics.
//!
//! Envoy's main thread visits every statistic for each query, and applies no configuration meanwhile. It skips the
//! unused ones and those of another type before it builds their names, which is most of the work.

/// The type of the statistics that a query selects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatType {
    /// Only counters.
    Counters,
    /// Only gauges.
    Gauges,
    /// Several types. It costs as much as one query for counters and one for gauges, and reads them at one moment.
    Mixed,
}

/// The path for the used statistics whose whole name matches `pattern`, a URL-encoded regex. The response has a line
/// `NAME: VALUE` for each counter and gauge.
pub fn text_path(stat_type: StatType, pattern: &str) -> String {
    let only_type = match stat_type {
        StatType::Counters => "&type=Counters",
        StatType::Gauges => "&type=Gauges",
        StatType::Mixed => "",
    };
    format!("/stats?usedonly{only_type}&filter=%5E({pattern})%24")
}

/// Like [`text_path`], for a response in JSON that has the bins of histograms.
pub fn json_path(stat_type: StatType, pattern: &str) -> String {
    let path = text_path(stat_type, pattern);
    format!("{path}&format=json&histogram_buckets=detailed")
}

/// The path for the gauge `name`, which consists of words and dots. The response is empty if Envoy never set it.
pub fn gauge_path(name: &str) -> String {
    text_path(StatType::Gauges, &name.replace('.', "%5C."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stats_path_selects_used_statistics_by_type_and_whole_name() {
        assert_eq!(
            gauge_path("server.live"),
            "/stats?usedonly&type=Gauges&filter=%5E(server%5C.live)%24"
        );
        assert_eq!(
            json_path(StatType::Counters, "a|b"),
            "/stats?usedonly&type=Counters&filter=%5E(a|b)%24&format=json&histogram_buckets=detailed"
        );
    }

    #[test]
    fn empty_pattern_selects_no_statistic() {
        assert_eq!(text_path(StatType::Mixed, ""), "/stats?usedonly&filter=%5E()%24");
    }
}
