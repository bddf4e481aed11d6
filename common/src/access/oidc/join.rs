//! The `--oidc-join` rules, which give new users from a domain a role in a project.

use vigilmon_model::problem::Problems;

use crate::account::{Email, MemberRole};
use crate::project::ProjectName;

/// `DOMAIN=PROJECT:ROLE`.
#[derive(Clone, Debug, Eq, PartialEq)]
struct JoinRule {
    /// In lowercase ASCII. Subdomains do not match.
    domain: String,
    project: ProjectName,
    role: MemberRole,
}

/// At most one rule for each domain and project.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct JoinRules(Vec<JoinRule>);

impl JoinRules {
    /// Adds a rule, or reports everything that is wrong with it at `field`.
    pub fn add(&mut self, text: &str, field: &str, problems: &mut Problems) {
        let Some(rule) = JoinRule::parse(text.trim(), field, problems) else {
            return;
        };
        let is_same = |it: &&JoinRule| it.domain == rule.domain && it.project == rule.project;
        match self.0.iter().find(is_same) {
            None => self.0.push(rule),
            Some(earlier) if earlier.role == rule.role => {}
            Some(_) => problems.add(
                field,
                format!("{} has two roles in project {}", rule.domain, rule.project),
                "keep one of the rules",
            ),
        }
    }

    /// The roles of a new user with this address.
    #[must_use]
    pub fn roles_for(&self, email: &Email) -> Vec<(ProjectName, MemberRole)> {
        let rules = self.0.iter().filter(|rule| rule.domain == email.domain());
        rules
            .map(|rule| (rule.project.clone(), rule.role))
            .collect()
    }

    /// The projects that the rules refer to. They need not exist.
    pub fn projects(&self) -> impl Iterator<Item = &ProjectName> {
        self.0.iter().map(|rule| &rule.project)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl JoinRule {
    fn parse(text: &str, field: &str, problems: &mut Problems) -> Option<Self> {
        let parts = text.split_once('=').and_then(|(domain, rest)| {
            let (project, role) = rest.split_once(':')?;
            Some([domain, project, role].map(str::trim))
        });
        let Some([domain, project, role]) = parts else {
            let remedy = "use DOMAIN=PROJECT:ROLE, such as example.org=default:viewer";
            problems.add(field, format!("`{text}` is not a valid rule"), remedy);
            return None;
        };
        let mut invalid = |value: &str, what: &str, remedy: &str| {
            problems.add(field, format!("`{value}` is not a valid {what}"), remedy);
        };
        let parsed_domain = parse_domain(domain);
        if parsed_domain.is_none() {
            let remedy = "use an email domain without wildcards, such as example.org";
            invalid(domain, "domain", remedy);
        }
        let project = ProjectName::parse(project)
            .map_err(|error| invalid(project, "project name", &error.to_string()));
        let role = role
            .parse::<MemberRole>()
            .map_err(|_| invalid(role, "role", "use viewer, editor or admin"));
        Some(Self {
            domain: parsed_domain?,
            project: project.ok()?,
            role: role.ok()?,
        })
    }
}

/// Normalizes a domain in the same way as the addresses that it is compared with.
fn parse_domain(text: &str) -> Option<String> {
    let text = text.trim_prefix('@');
    if text.contains(['*', '@']) {
        return None;
    }
    let email = Email::parse(&format!("user@{text}")).ok()?;
    Some(email.domain().to_owned())
}
