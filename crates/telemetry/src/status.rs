//! What the status of a request means.

/// Labels with a status, each with the meaning of its values.
pub(crate) type Outcomes = &'static [(&'static str, Statuses)];

/// Patterns of statuses. `served` and `failed` use only `|` and `.`, so that [`Statuses::is_failure`] reads them as PromQL does.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Statuses {
    /// The server did its work, even if it rejected the request.
    pub(crate) served: &'static str,
    /// Those of them that blame the request; none if the label does not say. Its group matches if the status is only a class.
    pub(crate) rejected: Option<&'static str>,
    /// The rejections of an access rule or a rate limit.
    pub(crate) denied: Option<&'static str>,
    /// Those that send the client elsewhere. A whole class also has the 304 of a cache.
    pub(crate) redirected: Option<&'static str>,
    /// The server failed.
    pub(crate) failed: &'static str,
}

/// The HTTP statuses of an access rule or a rate limit.
pub(crate) const DENIED: &str = "401|403|429";

/// Also as `5xx`.
pub(crate) const HTTP: Statuses = Statuses {
    served: "1..|2..|3..|4..",
    rejected: Some("(4)xx|4.."),
    denied: Some(DENIED),
    redirected: Some("301|302|303|307|308|3xx"),
    failed: "5..",
};
/// For a call without a response, Micrometer writes a word and OpenTelemetry writes no status.
pub(crate) const CLIENT_HTTP: Statuses = Statuses {
    failed: "5..|IO_ERROR|CLIENT_ERROR|",
    ..HTTP
};
/// Istio writes 0 if the caller gave up before an answer came.
pub(crate) const ISTIO_HTTP: Statuses = Statuses {
    failed: "5..|0",
    ..HTTP
};

/// The first digit alone.
pub(crate) const HTTP_CLASS: Statuses = Statuses {
    served: "1|2|3|4",
    rejected: Some("(4)"),
    denied: None,
    redirected: Some("3"),
    failed: "5",
};
/// OpenTelemetry takes the same codes for failures of the server. A client that cancels (1) was not rejected.
pub(crate) const GRPC: Statuses = Statuses {
    served: "0|1|3|5|6|7|8|9|10|11|16",
    rejected: Some("3|5|6|7|8|9|10|11|16"),
    denied: Some("7|8|16"),
    redirected: None,
    failed: "2|4|12|13|14|15",
};
/// The same codes as the specification spells them, then as Go does.
pub(crate) const GRPC_NAMES: Statuses = Statuses {
    served: "OK|CANCELLED|INVALID_ARGUMENT|NOT_FOUND|ALREADY_EXISTS|PERMISSION_DENIED|RESOURCE_EXHAUSTED|FAILED_PRECONDITION|\
             ABORTED|OUT_OF_RANGE|UNAUTHENTICATED|Canceled|InvalidArgument|NotFound|AlreadyExists|PermissionDenied|\
             ResourceExhausted|FailedPrecondition|Aborted|OutOfRange|Unauthenticated",
    rejected: Some(
        "INVALID_ARGUMENT|NOT_FOUND|ALREADY_EXISTS|PERMISSION_DENIED|RESOURCE_EXHAUSTED|FAILED_PRECONDITION|ABORTED|\
         OUT_OF_RANGE|UNAUTHENTICATED|InvalidArgument|NotFound|AlreadyExists|PermissionDenied|ResourceExhausted|\
         FailedPrecondition|Aborted|OutOfRange|Unauthenticated",
    ),
    denied: Some(
        "PERMISSION_DENIED|RESOURCE_EXHAUSTED|UNAUTHENTICATED|PermissionDenied|ResourceExhausted|Unauthenticated",
    ),
    redirected: None,
    failed: "UNKNOWN|DEADLINE_EXCEEDED|UNIMPLEMENTED|INTERNAL|UNAVAILABLE|DATA_LOSS|\
             Unknown|DeadlineExceeded|Unimplemented|Internal|Unavailable|DataLoss",
};
/// The status of a span. A server's span leaves it unset unless the server failed.
pub(crate) const SPAN: Statuses = Statuses {
    served: "STATUS_CODE_UNSET|STATUS_CODE_OK",
    rejected: None,
    denied: None,
    redirected: None,
    failed: "STATUS_CODE_ERROR",
};
/// The same as `otel.status_code` spells it.
pub(crate) const OTEL_SPAN: Statuses = Statuses {
    served: "OK|",
    failed: "ERROR",
    ..SPAN
};
/// Linkerd's own verdict.
pub(crate) const CLASSIFICATION: Statuses = Statuses {
    served: "success",
    rejected: None,
    denied: None,
    redirected: None,
    failed: "failure",
};

impl Statuses {
    /// Whether the server failed; none for an unknown status.
    pub(crate) fn is_failure(&self, status: &str) -> Option<bool> {
        let is_like = |choice: &str| {
            let mut pairs = choice.bytes().zip(status.bytes());
            choice.len() == status.len()
                && pairs.all(|(wanted, byte)| wanted == b'.' || wanted == byte)
        };
        let has_failed = self.failed.split('|').any(is_like);
        (has_failed || self.served.split('|').any(is_like)).then_some(has_failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_those_of_the_server() {
        let failures: Vec<u32> = (0..=16)
            .filter(|status| GRPC.is_failure(&status.to_string()) == Some(true))
            .collect();
        assert_eq!(failures, [2, 4, 12, 13, 14, 15]);
        assert_eq!(["", "17"].map(|code| GRPC.is_failure(code)), [None, None]);
        let http = ["404", "5xx", "0"].map(|code| HTTP.is_failure(code));
        assert_eq!(http, [Some(false), Some(true), None]);
    }
}
