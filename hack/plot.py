#!/usr/bin/env python3
"""Draw benchmark results as an SVG bar chart.

RESULTS.json is a JSON list of results of tests/support/cluster-tools/bench. They must have the same size. A bar is the
median of the results with its label. A panel is left out if no result has the scenario or object that it needs.
"""

import argparse
import json
import math
import statistics
import sys
from dataclasses import dataclass
from html import escape
from pathlib import Path


@dataclass(frozen=True)
class Panel:
    title: str
    field: str  # Dots separate the keys of nested objects.
    unit: str
    needs: str | None = None  # The scenario or object with the field, unless every result has it.


PANELS = [
    Panel("Median time until a change is served", "change_to_served_ms.p50", "ms"),
    Panel("Resident memory of the control plane and the proxies", "total_memory.rss_mib", "MiB", needs="total_memory"),
    Panel("Control plane's CPU for one changed route", "cpu_ms_per_change", "ms"),
    Panel("Envoy's CPU for one changed route", "envoy_cpu_ms_per_change", "ms", needs="envoy_cpu_ms_per_change"),
    Panel("Control plane's CPU while the routes are created", "load_cpu_s", "s"),
    Panel("Envoy's CPU to start", "startup.envoy_cpu_s", "s", needs="startup"),
    Panel("Control plane's resident memory", "rss_mib", "MiB"),
    Panel("Envoy's CPU for one scrape", "scrape.envoy_cpu_s", "s", needs="scrape"),
    Panel("Time to create the routes", "create_s", "s"),
    Panel("Envoy's CPU for one request", "requests.envoy_cpu_us_per_request", "µs", needs="requests"),
]
COLORS = ["#0072b2", "#e69f00", "#009e73", "#cc79a7", "#56b4e9", "#d55e00"]

COLUMNS = 2

# Sizes in pixels.
MARGIN = 20
HEADING = 30
TITLE = 24
ROW = 22
BAR = 16
GAP = 14
LONGEST_BAR = 180
VALUE_WIDTH = 80
CHARACTER_WIDTH = 7.5


def number(result: object, field: str) -> float:
    value = result
    for key in field.split("."):
        value = value.get(key) if isinstance(value, dict) else None
    if not isinstance(value, int | float) or not 0 <= value < math.inf:
        raise ValueError(f"field {field} is {json.dumps(value)}: each result needs a number of 0 or more")
    return value


def read(path: Path) -> tuple[int, dict[str, list[object]]]:
    """Returns the number of routes, and the results by label."""
    results = json.loads(path.read_text(encoding="utf-8"))
    if not isinstance(results, list) or not results:
        raise ValueError("expected a JSON list with at least one result")
    sizes = sorted({int(number(result, "routes")) for result in results})
    if len(sizes) > 1:
        raise ValueError(f"the results have the sizes {sizes}: keep only one size")
    labels = [result.get("label") for result in results]
    if not all(isinstance(label, str) for label in labels):
        raise ValueError(f"the labels are {json.dumps(labels)}: give each result a label")
    return sizes[0], {label: [result for result in results if result["label"] == label] for label in labels}


def text(x: float, y: float, content: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{attributes and " " + attributes}>{escape(content)}</text>'


def is_measured(panel: Panel, results: dict[str, list[object]]) -> bool:
    if panel.needs is None:
        return True
    return any(isinstance(run, dict) and run.get(panel.needs) for runs in results.values() for run in runs)


def draw_panel(panel: Panel, results: dict[str, list[object]], start: int, top: int, label_width: int) -> list[str]:
    left = start + label_width
    values = {label: statistics.median(number(run, panel.field) for run in runs) for label, runs in results.items()}
    largest = max(values.values()) or 1
    elements = [text(start, top + 14, panel.title, 'font-weight="600"')]
    for row, (label, value) in enumerate(values.items()):
        y = top + TITLE + row * ROW
        length = max(1, value / largest * LONGEST_BAR)
        shown = f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
        elements += [
            text(left - 8, y + 13, label, 'text-anchor="end" fill="#59636e"'),
            f'<rect x="{left}" y="{y}" width="{length:.1f}" height="{BAR}" fill="{COLORS[row % len(COLORS)]}"/>',
            text(left + length + 6, y + 13, f"{shown} {panel.unit}"),
        ]
    return elements


def draw(routes: int, results: dict[str, list[object]]) -> str:
    panels = [panel for panel in PANELS if is_measured(panel, results)]
    label_width = round(max(map(len, results)) * CHARACTER_WIDTH) + 8
    panel_width = label_width + LONGEST_BAR + VALUE_WIDTH
    panel_height = TITLE + len(results) * ROW + GAP
    width = 2 * MARGIN + COLUMNS * panel_width
    height = 2 * MARGIN + HEADING + math.ceil(len(panels) / COLUMNS) * panel_height - GAP
    heading = f"{routes:,} HTTPRoutes (lower is better)"
    elements = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}"'
        ' role="img" font-family="Helvetica, Arial, sans-serif" font-size="13" fill="#1f2328">',
        f"<title>{heading}</title>",
        f'<rect width="{width}" height="{height}" rx="6" fill="#ffffff"/>',
        text(MARGIN, MARGIN + 14, heading, 'font-size="16" font-weight="600"'),
    ]
    for position, panel in enumerate(panels):
        row, column = divmod(position, COLUMNS)
        start = MARGIN + column * panel_width
        top = MARGIN + HEADING + row * panel_height
        elements += draw_panel(panel, results, start, top, label_width)
    return "\n".join([*elements, "</svg>\n"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("results", type=Path, metavar="RESULTS.json")
    parser.add_argument("out", type=Path, metavar="OUT.svg")
    arguments = parser.parse_args()
    try:
        arguments.out.write_text(draw(*read(arguments.results)), encoding="utf-8")
    except OSError as error:
        sys.exit(f"error: {error.filename}: {error.strerror}")
    except ValueError as error:
        sys.exit(f"error: {arguments.results}: {error}")


if __name__ == "__main__":
    main()
