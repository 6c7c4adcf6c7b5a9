//! A metric over time, drawn with characters.

use super::table::Width;
use regraft_api::{MetricDocument, PointDocument};
use regraft_model::figures::with_unit;

/// Lines of a drawing, without its time.
const ROWS: usize = 6;
/// Columns for the figures beside it.
const MARGIN: usize = 10;
/// Widest and narrowest drawing.
const COLUMNS_MAX: usize = 84;
const COLUMNS_MIN: usize = 20;
/// The past is at least so many times as long as the forecast, which would otherwise fill the chart of a new service.
const PAST_TO_FORECAST: usize = 4;

const VALUE: char = '•';
const UNUSUAL: char = '●';
const USUAL: char = '░';

/// What a column shows of some points in a row.
struct Column {
    value: Option<f64>,
    usual: Option<(f64, f64)>,
    is_unusual: bool,
}

/// The lines of a drawing; none for a metric without a course.
pub(super) fn chart(metric: &MetricDocument, width: Width) -> Vec<String> {
    let course = &metric.course;
    let newest = course.iter().rposition(|point| point.value.is_some());
    let past = newest.map_or(course.len(), |index| index + 1);
    let points = &course[..course.len().min(past + past / PAST_TO_FORECAST)];
    let Some((first, last)) = points.first().zip(points.last()) else {
        return Vec::new();
    };
    let room = match width {
        Width::Columns(columns) => columns.saturating_sub(MARGIN + 2),
        _ => COLUMNS_MAX,
    };
    let each = points.len().div_ceil(room.clamp(COLUMNS_MIN, COLUMNS_MAX));
    // A few points take several columns each, so that the times fit below them.
    let repeats = (COLUMNS_MIN / points.len()).max(1);
    let columns: Vec<Column> = points
        .chunks(each)
        .flat_map(|chunk| std::iter::repeat_n(chunk, repeats))
        .map(column)
        .collect();
    let highs = columns
        .iter()
        .flat_map(|it| it.value.into_iter().chain(it.usual.map(|(_, high)| high)));
    let top = highs.fold(0.0_f64, f64::max);
    if top <= 0.0 {
        return vec![format!("{:>MARGIN$} all the time", "0")];
    }
    let row_of = |value: f64| ((value / top * ROWS as f64) as usize).min(ROWS - 1);
    let cell = |column: &Column, row: usize| match (column.value, column.usual) {
        (Some(value), _) if row_of(value) == row && column.is_unusual => UNUSUAL,
        (Some(value), _) if row_of(value) == row => VALUE,
        (_, Some((low, high))) if (row_of(low.max(0.0))..=row_of(high)).contains(&row) => USUAL,
        _ => ' ',
    };
    let mut lines: Vec<String> = (0..ROWS)
        .rev()
        .map(|row| {
            let figure = match row + 1 {
                ROWS => with_unit(metric.name, top),
                1 => "0".to_owned(),
                _ => String::new(),
            };
            let drawn: String = columns.iter().map(|column| cell(column, row)).collect();
            format!("{figure:>MARGIN$} │{drawn}")
        })
        .collect();
    lines.push(times(first, last, &columns));
    lines
}

/// What the characters of a drawing mean.
pub(super) fn legend() -> String {
    format!(
        "{VALUE} measured   {UNUSUAL} measured and unusual   {USUAL} usual range, with a forecast after the last measurement"
    )
}

fn column(points: &[PointDocument]) -> Column {
    let values = points.iter().filter_map(|point| point.value);
    let usual = points.iter().filter_map(|point| point.usual);
    Column {
        value: values.reduce(f64::max),
        usual: usual.reduce(|one, other| (one.0.min(other.0), one.1.max(other.1))),
        is_unusual: points.iter().any(|point| point.unusual),
    }
}

/// The times of the first and the last column, and where now is if that fits between them.
fn times(first: &PointDocument, last: &PointDocument, columns: &[Column]) -> String {
    let clock = |point: &PointDocument| {
        let text = point.at.to_rfc3339();
        text.get(11..16).unwrap_or_default().to_owned()
    };
    let known = columns.iter().rposition(|column| column.value.is_some());
    let now = known.unwrap_or_default();
    let (start, end) = (clock(first), clock(last));
    let before = now.saturating_sub(start.len() + 1);
    let after = (columns.len() - now).saturating_sub(end.len() + 3);
    if before == 0 || after == 0 {
        let gap = columns.len().saturating_sub(start.len() + end.len()).max(1);
        return format!("{:>MARGIN$}  {start}{:gap$}{end} UTC", "", "");
    }
    format!(
        "{:>MARGIN$}  {start}{:before$}now{:after$}{end} UTC",
        "", "", ""
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::measure::Metric;
    use regraft_model::time::Timestamp;

    #[test]
    fn a_surge_stands_out_of_what_is_usual() {
        let point = |step: i64| PointDocument {
            at: Timestamp(step * 300_000),
            value: (step < 144).then_some(if step > 130 { 240.0 } else { 60.0 }),
            usual: Some((50.0, 70.0)),
            unusual: (131..144).contains(&step),
            lowest: None,
        };
        let metric = MetricDocument {
            name: Metric::Requests,
            value: 240.0,
            usual: Some((50.0, 70.0)),
            course: (0..168).map(point).collect(),
            samples: vec![],
        };
        let drawn = chart(&metric, Width::Columns(72)).join("\n");
        insta::assert_snapshot!(drawn, @"
        240/s │                                           ●●●●●        
              │                                                        
              │                                                        
              │                                                        
              │•••••••••••••••••••••••••••••••••••••••••••░░░░░░░░░░░░░
            0 │                                                        
               00:00                                         now 13:55 UTC
        ");
    }

    #[test]
    fn a_few_minutes_fill_the_chart_and_its_times_stay_apart() {
        let point = |step: i64| PointDocument {
            at: Timestamp(step * 300_000),
            value: (step < 2).then_some(60.0),
            usual: None,
            unusual: false,
            lowest: None,
        };
        let metric = MetricDocument {
            name: Metric::Requests,
            value: 60.0,
            usual: None,
            course: (0..26).map(point).collect(),
            samples: vec![],
        };
        let lines = chart(&metric, Width::Columns(80));
        assert_eq!(lines[0].matches(VALUE).count(), COLUMNS_MIN);
        assert_eq!(lines[ROWS].trim(), "00:00          00:05 UTC");
    }

    #[test]
    fn what_is_never_measured_or_always_zero_needs_no_drawing() {
        let mut metric = MetricDocument {
            name: Metric::Errors,
            value: 0.0,
            usual: None,
            course: vec![],
            samples: vec![],
        };
        assert!(chart(&metric, Width::Columns(80)).is_empty());
        metric.course.push(PointDocument {
            at: Timestamp(0),
            value: Some(0.0),
            usual: Some((0.0, 0.0)),
            unusual: false,
            lowest: None,
        });
        assert_eq!(chart(&metric, Width::Columns(80)).len(), 1);
    }
}
