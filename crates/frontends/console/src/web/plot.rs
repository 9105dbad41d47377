//! Bar and line plots in SVG. The bar plot shows the records written over time. It looks up the log's offset for each
//! bar's timestamp, so it also covers the hours before the console was started. Such a lookup skips the records that
//! compaction or retention has removed, so the end offsets that a broker has sampled correct it.

use std::collections::BTreeMap;

use client::{Client, OffsetAt, Topic, TopicPartition};
use futures::FutureExt;
use futures::future::{BoxFuture, join};
use maud::{Markup, html};
use serde::Serialize;

use crate::web::broker_history::BrokerHistory;
use crate::web::format::{count, date_time, now_ms, number, span};

/// The number of bars.
const BARS: i64 = 60;

/// The maximum number of partitions for which the offsets of all times are looked up.
const MAX_PARTITIONS: usize = 3_000;

/// The height of a plot and the width of one bar, in SVG units. The page stretches the plot to fit.
const HEIGHT: i64 = 100;
const BAR: i64 = 10;

type Offsets = BTreeMap<TopicPartition, i64>;

/// The records that were written in equal spans of time.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Written {
    /// The length of each span.
    pub(crate) span_ms: i64,
    /// The end of the last span, in ms since the epoch.
    pub(crate) until_ms: i64,
    /// The number of records in each span, the oldest first.
    pub(crate) records: Vec<i64>,
    /// The number of unavailable partitions, whose records are not counted.
    unavailable: usize,
}

impl Written {
    /// Counts the records of these topics in the last `BARS` spans, up to the `ends` of their partitions. Returns `None` if
    /// there are too many partitions.
    pub(crate) async fn count(
        client: &Client,
        history: Option<&BrokerHistory>,
        topics: &[Topic],
        ends: &Offsets,
        span_ms: i64,
        now_ms: i64,
    ) -> Option<Self> {
        let partitions: usize = topics.iter().map(|topic| topic.partitions.len()).sum();
        if partitions > MAX_PARTITIONS {
            return None;
        }
        let times: Vec<i64> = (0..BARS).map(|bar| now_ms - (BARS - bar) * span_ms).collect();
        let starts = client.known_offsets(topics, OffsetAt::Start).await;
        let offsets = offsets_at(client, topics, &times, &starts, ends).await;
        let of_topic = |topic: &Topic, time: i64, at: &Offsets| {
            let found =
                at.range((topic.name.clone(), 0)..=(topic.name.clone(), i32::MAX)).map(|(_, offset)| offset).sum();
            history.and_then(|it| it.end_after(topic.id, time)).map_or(found, |sampled| sampled.min(found))
        };
        let sum = |(time, at)| topics.iter().map(|topic| of_topic(topic, time, at)).sum();
        let mut sums: Vec<i64> = times.into_iter().zip(&offsets).map(sum).collect();
        sums.push(ends.values().sum());
        let records = sums.windows(2).map(|pair| (pair[1] - pair[0]).max(0)).collect();
        Some(Written { span_ms, until_ms: now_ms, records, unavailable: partitions.saturating_sub(ends.len()) })
    }

    pub(crate) fn plot(&self) -> Markup {
        let max = axis_maximum(self.records.iter().copied());
        let start = |bar: i64| self.until_ms - (BARS - bar) * self.span_ms;
        let bars = || (0..).zip(self.records.iter().copied());
        let shapes = html! { @for (bar, records) in bars() {
            @let height = scale(records, max, HEIGHT).max(i64::from(records > 0));
            rect x=(bar * BAR + 1) y=(HEIGHT - height) width=(BAR - 2) height=(height) {}
        } };
        let without =
            (self.unavailable > 0).then(|| format!(", without {}", count(self.unavailable, "unavailable partition")));
        Plot {
            title: &format!("Records written per {}{}", span(self.span_ms), without.unwrap_or_default()),
            summary: format!("{} in the last {}", number(self.records.iter().sum::<i64>()), span(self.span_ms * BARS)),
            y_labels: [max, max / 2, 0].map(number),
            range_ms: (start(0), self.until_ms),
            hover: bars().map(|(bar, records)| (start(bar), count(records, "record"))).collect(),
        }
        .draw(&shapes)
    }
}

/// Returns, for each of the ascending `times`, the offsets of the first records at or after it. They are known to be between
/// `lowest` and `highest`, which is also the result for a partition without such a record.
///
/// Each lookup makes the broker read a batch. So this bisects the times, and omits the partitions whose bounds are equal.
fn offsets_at<'a>(
    client: &'a Client,
    topics: &'a [Topic],
    times: &'a [i64],
    lowest: &'a Offsets,
    highest: &'a Offsets,
) -> BoxFuture<'a, Vec<Offsets>> {
    async move {
        let (earlier, [time, later @ ..]) = times.split_at(times.len() / 2) else { return Vec::new() };
        let mut open = topics.to_vec();
        for Topic { name, partitions, .. } in &mut open {
            partitions.retain(|it| {
                let at = (name.clone(), it.index);
                highest.get(&at).is_some_and(|offset| lowest.get(&at) != Some(offset))
            });
        }
        let found = client.known_offsets(&open, OffsetAt::Timestamp(*time)).await;
        let mut middle = highest.clone();
        middle.iter_mut().for_each(|(at, offset)| *offset = found.get(at).map_or(*offset, |found| *found.min(offset)));
        let (earlier, later) = join(
            offsets_at(client, &open, earlier, lowest, &middle),
            offsets_at(client, &open, later, &middle, highest),
        )
        .await;
        earlier.into_iter().chain([middle]).chain(later).collect()
    }
    .boxed()
}

/// Draws a line plot. `points` are pairs of a time in ms since 1970 and a value, the oldest first. Draws nothing if
/// there are too few points.
pub(crate) fn line_plot(title: &str, points: &[(i64, i64)], format: fn(i64) -> String) -> Markup {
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
    fn draw(&self, shapes: &Markup) -> Markup {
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
    fn a_title_says_that_partitions_are_not_counted() {
        let drawn =
            |unavailable| Written { span_ms: 60_000, until_ms: 0, records: vec![3], unavailable }.plot().into_string();
        assert!(drawn(2).contains(", without 2 unavailable partitions</strong>"));
        assert!(!drawn(0).contains("without"));
    }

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
