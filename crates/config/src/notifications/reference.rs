//! The fields of `notifications`, for people.

use crate::reference::Part;
use regraft_render::reference::field;

pub(crate) use super::services::{ALERTMANAGER, EMAIL, KAFKA, PAGERDUTY, SLACK, TEAMS, WEBHOOK};

pub(crate) const ALL: Part = Part {
    place: "notifications",
    does: "Who is [told](../integrate/notifications.md) of incidents and pages. Give every member the same section.",
    fields: &[
        field(
            "receivers",
            "list",
            "none",
            "[]",
            "the services that get messages; at most 64",
        ),
        field(
            "routes",
            "list",
            "every receiver gets its default severity",
            "[]",
            "which receiver gets what, and when; every matching route counts",
        ),
    ],
};

pub(crate) const RECEIVER: Part = Part {
    place: "notifications.receivers[]",
    does: "One receiver, with exactly one service.",
    fields: &[
        field(
            "name",
            "name",
            "",
            "on-call",
            "its name in routes, logs and metrics; under a new name it is a new receiver",
        ),
        field(
            "slack",
            "map",
            "none",
            "{urlFile: slack.url}",
            "a channel of Slack",
        ),
        field(
            "teams",
            "map",
            "none",
            "{urlFile: teams.url}",
            "a workflow of Microsoft Teams",
        ),
        field(
            "pagerduty",
            "map",
            "none",
            "{routingKeyFile: pagerduty.key}",
            "a service of PagerDuty",
        ),
        field(
            "alertmanager",
            "map",
            "none",
            "{urls: ['http://alertmanager:9093']}",
            "an Alertmanager",
        ),
        field(
            "webhook",
            "map",
            "none",
            "{url: 'https://hooks.example.com', secretFile: hook.secret}",
            "a server that takes signed CloudEvents",
        ),
        field(
            "kafka",
            "map",
            "none",
            "{brokers: ['kafka:9093'], topic: regraft}",
            "a topic that takes CloudEvents",
        ),
        field(
            "email",
            "map",
            "none",
            "{server: 'smtp.example.com:587', from: regraft@example.com, to: [ops@example.com]}",
            "mailboxes",
        ),
        field(
            "caFile",
            "file",
            "those of the machine",
            "ca.pem",
            "authorities that may sign the service's certificate",
        ),
    ],
};

pub(crate) const ROUTE: Part = Part {
    place: "notifications.routes[]",
    does: "One route. All of its conditions must hold.",
    fields: &[
        field("receivers", "list", "", "[on-call]", "names of receivers"),
        field(
            "applications",
            "list",
            "all",
            "[shop-*]",
            "patterns of applications",
        ),
        field(
            "clusters",
            "list",
            "all",
            "[prod-*]",
            "patterns of clusters",
        ),
        field(
            "severity",
            "info, warning or critical",
            "critical for PagerDuty, info for webhooks and Kafka, else warning",
            "critical",
            "the lowest severity",
        ),
        field(
            "during",
            "map",
            "always",
            "{weekdays: ['monday:friday']}",
            "the route holds only within these hours",
        ),
        field(
            "outside",
            "map",
            "always",
            "{hours: '09:00-17:00'}",
            "the route holds only outside of these hours",
        ),
    ],
};

pub(crate) const HOURS: Part = Part {
    place: "notifications.routes[].during",
    does: "Hours of the wall clock. `outside` has the same fields.",
    fields: &[
        field(
            "weekdays",
            "list",
            "all",
            "['monday:friday']",
            "days, or ranges of days",
        ),
        field(
            "hours",
            "text",
            "all day",
            "22:00-06:00",
            "a span; one over midnight belongs to the day of its start",
        ),
        field(
            "timeZone",
            "text",
            "UTC",
            "Europe/Berlin",
            "a name of the IANA database",
        ),
    ],
};
