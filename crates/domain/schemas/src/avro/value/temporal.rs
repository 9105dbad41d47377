//! Parses dates, times and timestamps in the syntax of RFC 3339 into the integers that Avro stores.

const SECONDS_PER_DAY: i64 = 86_400;

/// A logical type for dates or times. The number is its precision, in decimal places of a second.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Temporal {
    Date,
    Time(usize),
    Timestamp(usize),
    LocalTimestamp(usize),
}

impl Temporal {
    /// Returns `None` if the text is invalid, out of range, or more precise than the type.
    pub(super) fn parse(self, text: &str) -> Option<i64> {
        let mut text = Cursor(text);
        let value = match self {
            Temporal::Date => text.date()?.into(),
            Temporal::Time(places) => text.time(places)?,
            Temporal::Timestamp(places) | Temporal::LocalTimestamp(places) => {
                let days = text.date()?;
                text.skip(&['T', 't', ' '])?;
                let time = text.time(places)?;
                let offset = if self == Temporal::Timestamp(places) { text.offset()? } else { 0 };
                i128::from(days * SECONDS_PER_DAY - offset) * 10_i128.pow(places as u32) + time
            }
        };
        i64::try_from(value).ok().filter(|_| text.0.is_empty())
    }

    /// Describes the valid values, for an error message.
    pub(super) fn expected(self) -> String {
        let (example, places) = match self {
            Temporal::Date => return r#"an integer or a date such as "2026-05-01""#.to_owned(),
            Temporal::Time(places) => (r#"time such as "12:00:00""#, places),
            Temporal::Timestamp(places) => (r#"timestamp with an offset, such as "2026-05-01T12:00:00Z""#, places),
            Temporal::LocalTimestamp(places) => {
                (r#"timestamp without an offset, such as "2026-05-01T12:00:00""#, places)
            }
        };
        format!("an integer or a {example} (up to {places} decimal places)")
    }
}

/// The text that is not yet parsed.
struct Cursor<'a>(&'a str);

impl Cursor<'_> {
    /// Returns the days since 1970-01-01.
    fn date(&mut self) -> Option<i64> {
        let year = self.number(4, 9999)?;
        self.skip(&['-'])?;
        let month = self.number(2, 12)?;
        self.skip(&['-'])?;
        let is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
        let lengths = [31, 28 + i64::from(is_leap), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
        let (length, earlier) = lengths[..month as usize].split_last()?;
        let day = self.number(2, *length).filter(|day| *day > 0)?;
        let days_before = |year: i64| year * 365 + (year + 3) / 4 - (year + 99) / 100 + (year + 399) / 400;
        Some(days_before(year) - days_before(1970) + earlier.iter().sum::<i64>() + day - 1)
    }

    /// Returns the time since midnight, in units of 10^-`places` seconds.
    fn time(&mut self, places: usize) -> Option<i128> {
        let minutes = self.hours_and_minutes()?;
        self.skip(&[':'])?;
        let seconds = minutes * 60 + self.number(2, 59)?;
        let mut fraction = "";
        if self.skip(&['.']).is_some() {
            let length = self.0.bytes().take_while(u8::is_ascii_digit).count();
            (fraction, self.0) = self.0.split_at(length);
        }
        let fraction = Some(fraction.trim_end_matches('0')).filter(|fraction| fraction.len() <= places)?;
        format!("{seconds}{fraction:0<places$}").parse().ok()
    }

    /// Returns the offset from UTC in seconds.
    fn offset(&mut self) -> Option<i64> {
        match self.skip(&['Z', 'z', '+', '-'])? {
            '+' => Some(self.hours_and_minutes()? * 60),
            '-' => Some(self.hours_and_minutes()? * -60),
            _ => Some(0),
        }
    }

    /// Returns the minutes since midnight.
    fn hours_and_minutes(&mut self) -> Option<i64> {
        let hours = self.number(2, 23)?;
        self.skip(&[':'])?;
        Some(hours * 60 + self.number(2, 59)?)
    }

    fn number(&mut self, length: usize, max: i64) -> Option<i64> {
        let (digits, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        digits.parse().ok().filter(|value| *value <= max && digits.bytes().all(|byte| byte.is_ascii_digit()))
    }

    fn skip(&mut self, allowed: &[char]) -> Option<char> {
        let next = self.0.chars().next()?;
        self.0 = self.0.strip_prefix(allowed)?;
        Some(next)
    }
}
