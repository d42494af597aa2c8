"""The results of etcd.py, as a table in Markdown and as a chart in SVG."""

import dataclasses
import html

# The keys of Figure.values, with their headings. The original is Debian's etcd or ZooKeeper, or the real Consul.
COLUMNS = {"original": "original", "newest": "newest etcd", "floor": "floor", "witan": "Witan"}
COLOURS = {"newest": "#8c959f", "floor": "#d4a72c", "witan": "#0969da"}
LEFT, WIDTH, BAR = 300, 440, 9


@dataclasses.dataclass
class Figure:
    name: str
    unit: str
    values: dict[str, float]
    goal: str = ""

    def ratio(self, server: str = "witan") -> float | None:
        """The server's value divided by the original's."""
        if server not in self.values or not self.values.get("original"):
            return None
        return self.values[server] / self.values["original"]


def number(value: float | None) -> str:
    if value is None:
        return ""
    return f"{value:,.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def table(figures: list[Figure]) -> str:
    rows = [["measurement", "unit", *COLUMNS.values(), "ratio", "goal"], ["---"] * 2 + ["--:"] * (len(COLUMNS) + 2)]
    for figure in figures:
        values = [number(figure.values.get(server)) for server in COLUMNS]
        rows.append([figure.name, figure.unit, *values, number(figure.ratio()), figure.goal])
    return "\n".join("| " + " | ".join(row) + " |" for row in rows)


def text(x: float, y: float, words: str, anchor: str = "start") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">{html.escape(words)}</text>'


def box(x: float, y: float, width: float, height: float, colour: str) -> str:
    return f'<rect x="{x:.0f}" y="{y:.0f}" width="{width:.0f}" height="{height:.0f}" fill="{colour}"/>'


def chart(figures: list[Figure]) -> str:
    """One group of bars for each rate, as multiples of the original's rate."""
    rates = [figure for figure in figures if figure.unit == "1/s" and figure.ratio() is not None]
    scale = WIDTH / max([1.0] + [figure.ratio(server) or 0 for figure in rates for server in COLOURS])
    parts = [text(10, 20, "Requests per second, as a multiple of the original's (vertical line)")]
    for i, (server, colour) in enumerate(COLOURS.items()):
        parts += [box(LEFT + 120 * i, 32, BAR, BAR, colour), text(LEFT + 120 * i + 14, 41, COLUMNS[server])]
    y = top = 56
    for figure in rates:
        ratios = {server: ratio for server in COLOURS if (ratio := figure.ratio(server)) is not None}
        parts.append(text(LEFT - 8, y + 6 * len(ratios) + 3, figure.name, "end"))
        for server, ratio in ratios.items():
            parts.append(box(LEFT, y, ratio * scale, BAR, COLOURS[server]))
            parts.append(text(LEFT + max(ratio, 1) * scale + 4, y + BAR, f"{ratio:.1f}"))
            y += BAR + 3
        y += 10
    size = f'width="{LEFT + WIDTH + 50}" height="{y}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="11">'
    line = box(LEFT + scale, top - 4, 1, y - top, "#000")
    return "\n".join([head, f'<rect {size} fill="#fff"/>', *parts, line, "</svg>\n"])
