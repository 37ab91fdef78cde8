"""The result tables, in Markdown."""

import statistics
from collections.abc import Iterable, Sequence

from .record import Check, Episode
from .usage import Series, quarters


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [f"| {' | '.join(row)} |" for row in (header, *rows)]
    return "\n".join([lines[0], "|---" * len(header) + "|", *lines[1:]])


def spread(values: Sequence[float]) -> str:
    return f"{statistics.median(values):.1f} / {max(values):.1f}"


def fault_row(name: str, episodes: Sequence[Episode]) -> list[str]:
    def out_of(check: Check, total: int) -> str:
        return f"{sum(episode.violations[check] for episode in episodes)} of {total:,}"

    return [
        name,
        out_of(Check.REQUESTS, sum(episode.requests for episode in episodes)),
        out_of(Check.PROTECTION, sum(episode.anonymous_requests for episode in episodes)),
        out_of(Check.ATOMICITY, sum(episode.reshaped_requests for episode in episodes)),
        out_of(Check.WAIT, sum(episode.wait_exit_codes[0] for episode in episodes)),
        out_of(Check.STATUSES, len(episodes)),
        spread([episode.status_seconds for episode in episodes]),
        spread([episode.served_seconds for episode in episodes]),
        spread([episode.load for episode in episodes]),
    ]


def faults_table(names: Sequence[str], episodes: Sequence[Episode]) -> str:
    header = ["Fault", "Failed requests", "Open", "Third outcomes", "Early `wait`", "Late statuses"]
    header += ["Statuses (s)", "Served (s)", "Load"]
    groups = {f"`{name}`": [episode for episode in episodes if episode.fault == name] for name in names}
    groups["All"] = [episode for group in groups.values() for episode in group]
    return table(header, (fault_row(name, group) for name, group in groups.items() if group))


def usage_table(series: Iterable[Series]) -> str:
    """The two processes of each program that ran longest."""
    longest = sorted((each for each in series if len(each.times) >= 4), key=lambda each: -each.seconds)
    shown = [each for name in ("agent", "Envoy") for each in [s for s in longest if s.program == name][:2]]
    rows = (
        [
            each.program,
            f"{each.seconds / 60:.0f}",
            ", ".join(f"{value:.0f}" for value in quarters(each.mebibytes)),
            ", ".join(f"{value:.0f}" for value in quarters(each.descriptors)),
            {True: "yes", False: "no", None: "too short to judge"}[each.flat],
        ]
        for each in shown
    )
    return table(["Process", "Minutes", "Resident MiB by quarter", "File descriptors by quarter", "Flat"], rows)
