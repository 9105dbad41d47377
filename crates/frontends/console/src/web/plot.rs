//! Bar and line plots in SVG.

use maud::{Html, html};

use crate::web::format::{count, date_time, now_ms, number, span};

/// The number of bars.
pub(crate) const BARS: i64 = 60;

/// The height of a plot and the width of one bar, in SVG units. The page stretches the plot to fit.
const HEIGHT: i64 = 100;
const BAR: i64 = 10;

/// Draws the numbers of records in `BARS` spans of time, the oldest first. The last span ends at `until_ms`, and is not
/// over yet.
pub(crate) fn bar_plot(title: &str, records: &[i64], span_ms: i64, until_ms: i64) -> Html {
    let max = axis_maximum(records.iter().copied());
    let start = |bar: i64| until_ms - (BARS - bar) * span_ms;
    let bars = || (0..).zip(records.iter().copied());
    let shapes = html! { @for (bar, records) in bars() {
        @let height = scale(records, max, HEIGHT).max(i64::from(records > 0));
        rect x=(bar * BAR + 1) y=(HEIGHT - height) width=(BAR - 2) height=(height) {}
    } };
    let tip = |bar: i64, records: i64| count(records, "record") + if bar == BARS - 1 { " so far" } else { "" };
    Plot {
        title,
        summary: format!("{} in the last {}", number(records.iter().sum::<i64>()), span(span_ms * BARS)),
        y_labels: [max, max / 2, 0].map(number),
        range_ms: (start(0), until_ms),
        hover: bars().map(|(bar, records)| (start(bar), tip(bar, records))).collect(),
    }
    .draw(&shapes)
}

/// Draws a line plot. `points` are pairs of a time in ms since 1970 and a value, the oldest first. Draws nothing if
/// there are too few points.
pub(crate) fn line_plot(title: &str, points: &[(i64, i64)], format: fn(i64) -> String) -> Html {
    let &[(first, _), _, .., (last, latest)] = points else { return html! {} };
    let max = axis_maximum(points.iter().map(|(_, value)| *value));
    let coordinates = |&(at, value): &(i64, i64)| {
        format!("{},{}", scale(at - first, last - first, BARS * BAR), HEIGHT - scale(value.max(0), max, HEIGHT))
    };
    let line: Vec<String> = points.iter().map(coordinates).collect();
    let nearest = |column: i64| {
        let middle = first + scale(2 * column + 1, 2 * BARS, last - first);
        // A column may cover several samples. It shows the highest, so that each peak can be read.
        let distance = |at: i64| (at - middle).abs().max((last - first) / (2 * BARS));
        let (at, value) = points.iter().min_by_key(|(at, value)| (distance(*at), -value))?;
        Some((*at, format(*value)))
    };
    Plot {
        title,
        summary: format!("latest: {}", format(latest)),
        y_labels: [max, max / 2, 0].map(format),
        range_ms: (first, last),
        hover: (0..BARS).filter_map(nearest).collect(),
    }
    .draw(&html! { polyline points=(line.join(" ")) {} })
}

/// The frame of a plot.
struct Plot<'a> {
    title: &'a str,
    summary: String,
    /// The labels of the y axis, from the top.
    y_labels: [String; 3],
    /// The times at both ends of the x axis.
    range_ms: (i64, i64),
    /// The time and the value that each column shows under the pointer.
    hover: Vec<(i64, String)>,
}

impl Plot<'_> {
    fn draw(&self, shapes: &Html) -> Html {
        let (first, last) = self.range_ms;
        let age = |at: i64| match now_ms() - at {
            ..15_000 if at == last => "now".to_owned(),
            ms => format!("{} ago", span(ms)),
        };
        html! {
            figure.plot {
                figcaption { strong { (self.title) } (self.summary) }
                div.y-axis { @for label in &self.y_labels { span { (label) } } }
                div.area role="img" aria-label={ (self.title) ", " (self.summary) } {
                    svg viewBox={ "0 0 " (BARS * BAR) " " (HEIGHT) } preserveAspectRatio="none" { (shapes) }
                    @for (at, value) in &self.hover { div { span.tip { strong { (value) } (date_time(*at)) } } }
                }
                div.x-axis { @for at in [first, first.midpoint(last), last] { span { (age(at)) } } }
            }
        }
    }
}

/// Returns a round, even number that is at least as large as all values.
fn axis_maximum(values: impl Iterator<Item = i64>) -> i64 {
    let max = values.max().unwrap_or(0).max(2);
    let step = 10_i64.pow(max.ilog10()).max(2);
    ((max - 1) / step + 1).saturating_mul(step)
}

fn scale(part: i64, whole: i64, length: i64) -> i64 {
    (part as f64 / whole.max(1) as f64 * length as f64).round() as i64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_scaled_to_its_axes() {
        let drawn = |points: &[(i64, i64)]| line_plot("Lag", points, number).into_string();
        let plot = drawn(&[(10, 0), (20, 47), (30, 25)]);
        assert!(plot.contains("points=\"0,100 300,6 600,50\""), "{plot}");
        assert!(plot.contains("<span>50</span><span>25</span><span>0</span>") && plot.contains("<strong>47</strong>"));
        assert!(drawn(&[(10, i64::MAX), (20, 0), (30, -5)]).contains("points=\"0,0 300,100 600,100\""));
        assert_eq!(drawn(&[(10, 0), (20, 50)]), "");
    }
}
