//! The earlier names of renamed items, by the module that has them. Each line is an earlier name and today's.

macro_rules! renamed {
    ($($module:ident in $today:path {
        $(type $type:ident $(<$($parameter:tt),*>)? = $new_type:ident;)*
        $(use $item:ident = $new_item:ident;)*
        $(mod $name:ident = $target:path;)*
    })*) => {$(
        pub(crate) mod $module {
            use $today as today;
            $(#[deprecated] pub type $type $(<$($parameter),*>)? = today::$new_type $(<$($parameter),*>)?;)*
            $(pub use today::$new_item as $item;)*
            $(pub use $target as $name;)*
        }
    )*};
}

renamed! {
    api_extension_server in crate::api::extension_server {
        type Answers = HookResponses;
        type Everything = HookResourceTypes;
        type Question = HookRequest;
        type Questions = HookRequests;
        use Answer = HookResponse;
        use QuestionId = HookRequestId;
    }
    api_isolation in crate::api::isolation {
        type Rules = IsolationRules;
    }
    api_kubernetes_metadata in crate::api::kubernetes::metadata {
        type Refusal = AdmissionError;
    }
    api_raw_object in crate::api::raw_object {
        use Target = PolicyTarget;
        use of_extension_key = split_extension_key;
    }
    api_status in crate::api::status {
        use fails = false_condition;
        use holds = true_condition;
    }
    assumed in crate::assumed {
        use cookie_key = assume_oidc_hmac_secret;
        use ready_pods = assume_ready_endpoints;
    }
    infra_bootstrap in crate::infra::bootstrap {
        type Options = BootstrapOptions;
        use Admin = AdminListener;
    }
    infra_bootstrap_telemetry in crate::infra::bootstrap::telemetry {
        use on_this_host = with_standalone_settings;
    }
    infra_faults in crate::infra::faults {
        use faults = render_errors;
    }
    infra_rate_limit_environment in crate::infra::rate_limit::environment {
        use everywhere = common_variables;
        use said_of_redis = redis_variables;
    }
    infra_settings in crate::infra::settings {
        type Settings = InfraSettings;
    }
    inspect_admin_clusters in crate::inspect::admin::clusters {
        type Counts = EndpointCounters;
        type Statuses = ClusterStatuses;
    }
    inspect_admin_config_dump in crate::inspect::admin::config_dump {
        type Dump = ConfigDump;
        use MADE = CLUSTER_UPDATE_TIMES;
        use facts = admin_facts;
    }
    inspect_behind in crate::released::modules::inspect_behind {
        type Names = ClusterStatNames;
    }
    inspect_levels in crate::inspect::levels {
        use others = overridden_loggers;
    }
    inspect_parts in crate::inspect::parts {
        type Part = ResourcePart;
    }
    inspect_resources in crate::inspect::resources {
        type Had = ProxyResource;
        type Held = ResourceItem;
        use HeldState = ResourceState;
        use held = compare_with_proxies;
    }
    inspect_traffic in crate::inspect::traffic {
        type Counted = ProxySample;
        type Place = TrafficPoint;
        type Silent = UnresponsiveProxy;
    }
    install in crate::install {
        type Options = InstallOptions;
        use REMEMBERED = VALUES_ANNOTATION;
        use Step = InstallStep;
        use counted = format_counts;
        mod aliases = crate::install;
    }
    install_changes in crate::install::changes {
        type Change = FieldChange;
    }
    install_chart_keys in crate::install::chart::keys {
        type Key = ValuesKey;
        use Checked = ValuesKeyCheck;
        use Type = ValueType;
    }
    install_object in crate::install::object {
        use Step = InstallStep;
    }
    install_options in crate::install::options {
        type Options = InstallOptions;
    }
    install_rbac_table in crate::install::rbac::table {
        type Mode = RbacMode;
        type Need = RbacRequirement;
        use NEEDS = RBAC_REQUIREMENTS;
        use Resources = RbacResources;
        use Scope = RbacScope;
        use When = RbacCondition;
    }
    ir_patch in crate::ir::patch {
        type Patched = PatchResult;
    }
    ir_served in crate::released::modules::ir_served {
        type Served = XdsBuildReport;
    }
    ir_values_address_range in crate::ir::values::address_range {
        use FORM = INVALID_CIDR_MESSAGE;
    }
    ir_values_lua_script in crate::ir::values::lua_script {
        use Check = LuaCheck;
        use meant = with_entry_points_corrected;
    }
    ir_values_regular_expression in crate::ir::values::regular_expression {
        use of_path = path_expression;
    }
    ir_values_tls_parameters in crate::ir::values::tls_parameters {
        type Unknown = UnknownTlsParameter;
        use unknown = first_unknown;
    }
    pipeline in crate::pipeline {
        type Outcome = PipelineOutput;
        mod aliases = crate::pipeline;
    }
    preview_report in crate::preview::report {
        type Applied = AppliedObject;
        type Ending = PreviewOutcome;
        type Field = FieldChange;
        type Judged = PreviewFinding;
        use Change = ChangeKind;
    }
    reading in crate::reading {
        use read_noting = read_with_unknown_fields;
    }
    redaction in crate::redaction {
        use cover = redact_sensitive_values;
        use text = redact_text;
        use translated = redact_secret_data;
    }
    reports_checked in crate::released::modules::reports_checked {
        type Checked = CheckResult;
        type Different = MigrationDifference;
        use CheckedState = CheckResultState;
    }
    reports_direct_presence in crate::reports::direct::presence {
        use under_our_names = with_our_resource_names;
    }
    reports_direct_reading in crate::reports::direct::reading {
        type Reading = ClusterRead;
        type Unlisted = UnlistedKind;
        type Unread = UnreadObjects;
    }
    reports_direct_translation in crate::reports::direct::translation {
        use decoded = decode_cluster_objects;
        use translated = translate_cluster;
    }
    reports_extension_kind in crate::reports::extension_kind {
        use is_typed = query_matches;
        use meant = parse_type_and_name;
        use typed = as_typed;
    }
    reports_facts in crate::reports::facts {
        type Facts<'a> = ExplainContext;
    }
    reports_facts_concern in crate::reports::facts::concern {
        type Concern = EvidenceScope;
        use Clusters = ClusterSelection;
    }
    reports_facts_counters in crate::reports::facts::counters {
        type Growth = LastIncrease;
        type Period = CounterPeriod;
    }
    reports_facts_evidence in crate::reports::facts::evidence {
        type Detached = DetachedProxy;
        type Held = PendingUpdate;
        type Rejection = ProxyRejection;
        type Requests = ClusterRequestCount;
        use Known = MaybeKnown;
    }
    reports_facts_nameable in crate::released::modules::reports_facts_nameable {
        use Nameable = VisibleObjects;
    }
    reports_facts_provenance in crate::reports::facts::provenance {
        type Pieces = GeneratedResources;
        use has_counted = configures_global_rate_limit;
    }
    reports_facts_requests in crate::reports::facts::requests {
        type Outcome = RequestOutcome;
        type Probe = EndpointProbe;
        type Responses = OutcomeGroup;
        use Clients = ClientSet;
        use Health = TrafficHealth;
        use RUN = MIN_STREAK;
    }
    reports_facts_sources in crate::reports::facts::sources {
        type Identity = KindAndKey;
        use remarks = file_findings;
    }
    reports_facts_stale in crate::reports::facts::stale {
        type Observed = ObservedGenerations;
    }
    reports_findings in crate::reports::findings {
        type Definition = FindingType;
        use passes = is_transient;
    }
    reports_graph in crate::reports::graph {
        use Readable = ReadableObjects;
    }
    reports_layers_nack in crate::reports::layers::nack {
        use behind = objects_in_fleet;
    }
    reports_proxies in crate::reports::proxies {
        type Gateways = GatewaySelector;
        type Proxy = ProxyRow;
        use is_made_for = is_supported_envoy;
    }
    reports_question in crate::reports::question {
        type Question = ExplainQuery;
        use Kind = ExplainKind;
    }
    reports_report in crate::reports::report {
        type Became = GeneratedNames;
        type Missing = UnreadItem;
        type Source = ReportSource;
        type Subject = ReportedObject;
    }
    reports_status in crate::reports::status {
        type Row = StatusRow;
        use State = ObjectState;
    }
    reports_subject in crate::reports::subject {
        type Subject = ReportedObject;
    }
    reports_traffic_cause in crate::reports::traffic::cause {
        use Effect = CauseEffect;
    }
    reports_traffic_probes in crate::reports::traffic::probes {
        use wanted = endpoints_to_probe;
    }
    resources in crate::resources {
        type Change<'a, T> = TableChange;
        type Read = LookupKey;
        use ReadKind = LookupKind;
        mod aliases = crate::resources;
    }
    resources_decode in crate::resources::decode {
        type Decoded = DecodedFile;
        type Document<'a> = YamlDocument;
        type Fault = ObjectDecodeError;
        type Finding = ManifestFinding;
    }
    resources_externals in crate::resources::externals {
        type Answer<T> = FetchResult;
        type Endpoints = OidcEndpoints;
        type Module = WasmModule;
        type Wanted = FetchRequests;
    }
    resources_questions in crate::released::modules::resources_questions {
        use IMAGE = OCI_SCHEME;
        use Login = RegistryCredentials;
    }
    resources_references in crate::resources::references {
        use named_at = referenced_by_value;
        use named_by = referenced_by_object;
        use named_in = referenced_by_manifest;
    }
    resources_schema in crate::resources::schema {
        type Admitted = AdmissionResult;
        type Definition = CrdSchema;
    }
    trace in crate::trace {
        use Unclear = AmbiguousGateway;
    }
    trace_direct in crate::trace::direct {
        use qualified = with_uncertainty;
    }
    trace_journey in crate::trace::journey {
        type Noted = RecordedChange;
        type Reached = ProxyArrival;
    }
    trace_live in crate::trace::live {
        type Target = LiveTarget;
        use Probe = LiveProbe;
    }
    trace_live_access_log in crate::trace::live::access_log {
        use Entry = AccessLogEntry;
    }
    trace_report in crate::trace::report {
        type Answer = ExpectedResponse;
        type Backend = TracedBackend;
        type Considered = RouteCandidate;
        type Logged = LoggedRequest;
        type Observed = LiveResult;
        type Sent = UpstreamRequest;
        type Treatment = FilterStep;
    }
    translate_attachment_hostnames in crate::translate::attachment::hostnames {
        type Common = HostnameIntersection;
        use in_common = intersect;
    }
    translate_attachment_kinds in crate::translate::attachment::kinds {
        use served = supported_route_kinds;
        use takes = allows_kind;
    }
    translate_attachment_namespaces in crate::translate::attachment::namespaces {
        use takes = allows_namespace;
        use words = describe;
    }
    translate_backends in crate::translate::backends {
        type Target<'t> = BackendTarget;
    }
    translate_backends_app_protocol in crate::translate::backends::app_protocol {
        use spoken = upstream_protocol;
    }
    translate_backends_client_certificate in crate::translate::backends::client_certificate {
        use of_backend = referenced_by;
        use of_gateway = gateway_backend_tls;
        use of_proxies = for_control_plane;
    }
    translate_backends_references in crate::translate::backends::references {
        use BackendKind = ResolvedBackend;
    }
    translate_backends_target in crate::translate::backends::target {
        type Target<'t> = BackendTarget;
    }
    translate_engine_view in crate::translate::engine::view {
        type View<'a> = TrackedResources;
    }
    translate_fleets in crate::translate::fleets {
        use unclassed = orphaned_ir_keys;
    }
    translate_fleets_fleet in crate::translate::fleets::fleet {
        type Neighbour = MergedGatewayListener;
    }
    translate_policies_attachment_applied in crate::translate::policies::attachment::applied {
        type Applied = AppliedPolicy;
        use Effect = PolicySettings;
    }
    translate_policies_attachment_attached in crate::translate::policies::attachment::attached {
        type Attached<'a> = AttachedPolicy;
        type Holder<'h> = TargetObject;
        use refusal = attachment_fault;
    }
    translate_policies_attachment_decision in crate::translate::policies::attachment::decision {
        use about = decisions_for;
    }
    translate_policies_attachment_of_route in crate::translate::policies::attachment::of_route {
        type AtListener = PoliciesAtListener;
    }
    translate_policies_attachment_spec in crate::translate::policies::attachment::spec {
        type Spec<T> = ParsedSpec;
    }
    translate_policies_backend_tls in crate::translate::policies::backend_tls {
        type Target<'b> = BackendTlsTarget;
        type Unenforceable = UnenforceablePolicy;
        use names_authorities = provides_ca;
    }
    translate_policies_enforcement in crate::translate::policies::enforcement {
        type Closing = FailClosedCause;
        use ClosedBy = FailClosedOwner;
        use Covered = FailClosedScope;
        use IDLE = IGNORED_FIELDS;
        use closings = unknown_field_causes;
        use idle = ignored_fields;
        use unknown = unknown_fields;
    }
    translate_policies_extension_server in crate::translate::policies::extension_server {
        type OnRoute<'a> = ExtensionServerPolicies;
    }
    translate_routes_fan_out in crate::translate::routes::fan_out {
        type Policies<'r> = ListenerRulePolicies;
    }
    translate_routes_filters in crate::translate::routes::filters {
        type Place<'p> = FilterLocation;
    }
    translate_routes_filters_header_modifier in crate::translate::routes::filters::header_modifier {
        use added = header_to_add;
    }
    translate_routes_filters_url_rewrite in crate::translate::routes::filters::url_rewrite {
        use twice = duplicate_rewrite_fault;
    }
    translate_routes_fragment in crate::translate::routes::fragment {
        type Attaching<'r> = RouteInput;
        type Rules<T> = TranslatedRules;
    }
    translate_routes_header_value in crate::translate::routes::header_value {
        use meant = suggestion;
    }
    translate_routes_layer4 in crate::translate::routes::layer4 {
        use place = build_listener_routes;
    }
    translate_routes_matches in crate::translate::routes::matches {
        use put_on = apply_combination;
    }
    translate_routes_rules_shared_clusters in crate::translate::routes::rules::shared_clusters {
        type Shared = SharedDestination;
        use stay_together = need_single_cluster;
    }
    translate_routes_scope in crate::translate::routes::scope {
        type Scope<'s, 'a> = RouteScope;
    }
    translate_status_differences in crate::translate::status::differences {
        use changed = takeover_differences;
        use told = flat_conditions;
    }
    translate_status_subjects in crate::translate::status::subjects {
        type Subject = StatusSubject;
        use SubjectKind = StatusSubjectKind;
    }
    translate_status_unenforced in crate::translate::status::unenforced {
        use not_done = unenforced_policies;
    }
    translate_translate in crate::translate::translate {
        type Cache = TranslationCache;
    }
    xds in crate::xds {
        type Cache = XdsBuildCache;
        type Draft = DraftXds;
        type Options = XdsBuildOptions;
        type Problem = XdsProblem;
        type Translated = TranslatedXds;
        use plain_name = without_hashes;
        use unfit = hook_response_error;
        use usual_name = without_content_hash;
        mod aliases = crate::xds;
    }
    xds_message_json in crate::xds::message::json {
        use Naming = FieldNaming;
    }
    xds_request_log in crate::xds::request_log {
        type Line<'l> = RequestLogLine;
        use Class = LogClass;
        use Log = LogStream;
    }
    xds_table in crate::xds::table {
        type Table = XdsResources;
        type TypeTable = ResourcesOfType;
        use Change = XdsResourceChange;
    }
}

pub(crate) mod api {
    pub use crate::api as aliases;
}

pub(crate) mod infra {
    pub use crate::infra as aliases;
}

pub(crate) mod ir {
    pub use crate::ir as aliases;
}

pub(crate) mod root {
    pub use crate::reports as explain;
    pub use crate::translate as gatewayapi;
}

pub(crate) mod translate {
    pub use crate::translate as aliases;
}

pub(crate) mod translate_routes_rules {
    pub use crate::translate::routes::rules::route_fault as outcome;
}
