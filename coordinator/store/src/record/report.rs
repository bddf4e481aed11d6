//! Storage encoding of the scheduled reports of channels.

use vigilmon_common::report::{ChannelReport, Frequency, ReportSettings, Target};

use super::{Invalid, Stored, parse_field, pb, required};

impl Stored for ChannelReport {
    type Message = pb::ChannelReport;
    const NAME: &'static str = "report";

    fn to_message(&self) -> pb::ChannelReport {
        let settings = &self.settings;
        pb::ChannelReport {
            every: settings.every.as_str().to_owned(),
            at: settings.at_text(),
            labels: settings.labels.clone().into_iter().collect(),
            target: settings.target.map(|it| it.to_string()),
            only: settings.only,
            reported_until: self.reported_until.to_string(),
        }
    }

    fn from_message(m: pb::ChannelReport) -> Result<Self, Invalid> {
        let every = Frequency::from_name(&m.every);
        let target = |text: &str| required(Target::parse(text), "valid target");
        Ok(Self {
            settings: ReportSettings {
                every: required(every, "frequency that this version supports")?,
                at: parse_field(&m.at)?,
                labels: m.labels.into_iter().collect(),
                target: m.target.as_deref().map(target).transpose()?,
                only: m.only,
            },
            reported_until: parse_field(&m.reported_until)?,
        })
    }
}
