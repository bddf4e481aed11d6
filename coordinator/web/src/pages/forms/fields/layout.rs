//! The appearance and order of a form's fields.

/// The groups of a form. The first is always open and has no title.
pub(crate) struct Layout {
    pub(crate) groups: &'static [Group],
}

#[derive(Clone, Copy)]
pub(crate) struct Group {
    pub(crate) title: &'static str,
    pub(crate) fields: &'static [FieldLayout],
}

#[derive(Clone, Copy)]
pub(crate) struct FieldLayout {
    /// The key's path as used in validation errors, such as `http.url`.
    pub(crate) path: &'static str,
    pub(crate) label: &'static str,
    /// Shown in an empty field that has no default.
    pub(crate) example: &'static str,
    /// Overrides the key's description of its default.
    pub(crate) default_text: Option<&'static str>,
    /// Overrides the key's help text.
    pub(crate) hint: Option<&'static str>,
    /// Overrides `hint` in the form for a new object.
    pub(crate) new_hint: Option<&'static str>,
    pub(crate) values: Values,
    /// Whether a number without a unit means seconds.
    pub(crate) in_seconds: bool,
    /// The name of the enhancement that `forms.js` applies to the field, if any.
    pub(crate) script: &'static str,
    /// Labels for options that are not displayed as their value.
    pub(crate) option_labels: &'static [(&'static str, &'static str)],
    /// The field from which a script derives this value until the user types one.
    pub(crate) derived_from: &'static str,
    /// Whether the field is half-width.
    pub(crate) short: bool,
    /// Whether a choice of channels leaves out rotations.
    pub(crate) omits_rotations: bool,
    /// The case for which the field is shown. Empty if it is always shown.
    pub(crate) case: &'static str,
}

/// Refines the input for a key beyond its value type.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Values {
    /// Determined by the key's value type.
    FromKey,
    Channels,
    /// Entries that contain the name of a monitor or heartbeat.
    Watched,
    /// Entries that consist of the names of channels.
    Members,
    /// Labels that select monitors and heartbeats.
    LabelSelector,
    /// A date and time without a zone.
    DateTime,
    Color,
    /// A secret that is never displayed.
    Password,
    /// Text that may have several lines.
    Multiline,
    /// One of the values in `option_labels`.
    Choices,
    /// Any text, with these suggestions.
    Suggested(&'static [&'static str]),
    TimeZones,
    /// A URL. The form for a new monitor accepts several.
    Urls,
    /// A monitor's interval, whose default and minimum depend on the project's plan.
    CheckInterval,
    /// Not a key: radio buttons that select which fields are shown.
    Cases,
}

/// The description and runbook URL of a monitor or heartbeat.
pub(crate) const ANNOTATIONS: Group = Group {
    title: "Description and runbook",
    fields: &[
        field_layout("description", "Description")
            .multiline()
            .hint("Shown on incidents and in notifications, but never on status pages. Up to 1,000 characters."),
        field_layout("runbook_url", "Runbook URL")
            .example("https://wiki.example.com/runbooks/api")
            .hint("A link to instructions for responding to an incident."),
    ],
};

/// The channels of a monitor or heartbeat.
pub(crate) const NOTIFY: FieldLayout = field_layout("notify", "Notify channels").channels();

/// The labels of a monitor or heartbeat.
pub(crate) const LABELS: FieldLayout = field_layout("labels", "Labels")
    .example("team=web")
    .hint("One key=value pair per line. Used for routing and filtering.");

/// The parents of a monitor or heartbeat.
pub(crate) const DEPENDENCIES: Group = Group {
    title: "Dependencies",
    fields: &[field_layout("depends_on", "Depends on")
        .watched()
        .example("router")
        .hint("One monitor or heartbeat per line, up to 10. Notifications are held while one of them is down.")],
};

pub(crate) const fn field_layout(path: &'static str, label: &'static str) -> FieldLayout {
    FieldLayout {
        path,
        label,
        example: "",
        default_text: None,
        hint: None,
        new_hint: None,
        values: Values::FromKey,
        in_seconds: false,
        script: "",
        option_labels: &[],
        derived_from: "",
        short: false,
        omits_rotations: false,
        case: "",
    }
}

impl FieldLayout {
    pub(crate) const fn example(mut self, example: &'static str) -> Self {
        self.example = example;
        self
    }

    pub(crate) const fn default_text(mut self, text: &'static str) -> Self {
        self.default_text = Some(text);
        self
    }

    /// Shows the example, because the key's default does not apply in this form.
    pub(crate) const fn without_default(self) -> Self {
        self.default_text("")
    }

    pub(crate) const fn hint(mut self, hint: &'static str) -> Self {
        self.hint = Some(hint);
        self
    }

    pub(crate) const fn new_hint(mut self, hint: &'static str) -> Self {
        self.new_hint = Some(hint);
        self
    }

    pub(crate) const fn in_seconds(mut self) -> Self {
        self.in_seconds = true;
        self
    }

    pub(crate) const fn script(mut self, name: &'static str) -> Self {
        self.script = name;
        self
    }

    pub(crate) const fn urls(mut self) -> Self {
        self.values = Values::Urls;
        self
    }

    pub(crate) const fn channels(mut self) -> Self {
        self.values = Values::Channels;
        self
    }

    pub(crate) const fn ordinary_channels(mut self) -> Self {
        self.omits_rotations = true;
        self.channels()
    }

    pub(crate) const fn members(mut self) -> Self {
        self.values = Values::Members;
        self
    }

    pub(crate) const fn date_time(mut self) -> Self {
        self.values = Values::DateTime;
        self
    }

    pub(crate) const fn label_selector(mut self) -> Self {
        self.values = Values::LabelSelector;
        self
    }

    pub(crate) const fn watched(mut self) -> Self {
        self.values = Values::Watched;
        self
    }

    pub(crate) const fn color(mut self) -> Self {
        self.values = Values::Color;
        self
    }

    pub(crate) const fn password(mut self) -> Self {
        self.values = Values::Password;
        self
    }

    pub(crate) const fn multiline(mut self) -> Self {
        self.values = Values::Multiline;
        self
    }

    /// The value and label of each option of a select element, or of a boolean's radio buttons.
    pub(crate) const fn choices(
        mut self,
        choices: &'static [(&'static str, &'static str)],
    ) -> Self {
        self.values = Values::Choices;
        self.option_labels(choices)
    }

    pub(crate) const fn suggest(mut self, values: &'static [&'static str]) -> Self {
        self.values = Values::Suggested(values);
        self
    }

    pub(crate) const fn check_interval(mut self) -> Self {
        self.values = Values::CheckInterval;
        self
    }

    pub(crate) const fn time_zones(mut self) -> Self {
        self.values = Values::TimeZones;
        self
    }

    /// The value and label of each case. The first is the default. Each needs a CSS rule.
    pub(crate) const fn cases(mut self, cases: &'static [(&'static str, &'static str)]) -> Self {
        self.values = Values::Cases;
        self.option_labels(cases)
    }

    pub(crate) const fn only_for(mut self, case: &'static str) -> Self {
        self.case = case;
        self
    }

    pub(crate) const fn option_labels(
        mut self,
        names: &'static [(&'static str, &'static str)],
    ) -> Self {
        self.option_labels = names;
        self
    }

    pub(crate) const fn derived_from(mut self, path: &'static str) -> Self {
        self.derived_from = path;
        self
    }

    pub(crate) const fn short(mut self) -> Self {
        self.short = true;
        self
    }
}

impl Layout {
    pub(crate) fn has(&self, values: Values) -> bool {
        let mut field_layouts = self.groups.iter().flat_map(|group| group.fields);
        field_layouts.any(|field| field.values == values)
    }

    /// The radio buttons for the cases, with their position in the first group.
    pub(super) fn selector(&self) -> Option<(usize, &'static FieldLayout)> {
        let mut field_layouts = self.groups.first()?.fields.iter().enumerate();
        field_layouts.find(|(_, field_layout)| field_layout.values == Values::Cases)
    }

    pub(super) fn field(&self, path: &str) -> Option<&'static FieldLayout> {
        let mut field_layouts = self.groups.iter().flat_map(|group| group.fields);
        field_layouts.find(|field| field.path == path)
    }
}

/// The text of an empty field. An example is marked, so that a bare value is always the default.
pub(super) fn placeholder(layout: Option<&FieldLayout>, key_default: Option<&str>) -> String {
    let default = layout.and_then(|it| it.default_text).or(key_default);
    match (
        default.filter(|it| !it.is_empty()),
        layout.map_or("", |it| it.example),
    ) {
        (Some(default), _) => default.to_owned(),
        (None, "") => String::new(),
        (None, example) => format!("e.g. {example}"),
    }
}
