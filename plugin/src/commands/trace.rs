//! `trace`: which Route matches a request, and what responds to it.

use std::path::PathBuf;

use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::proto::v1::ClientTls;
use gateway_shared::reports::question::ExplainKind;
use gateway_shared::trace::report::{LiveResult, Rating, Trace as Report};
use gateway_shared::trace::request::Request;

use crate::args::output::{DocumentFormat, Format};
use crate::args::trace::{ClientConnection, Trace};
use crate::client::{QueryClient, local, report_gaps};
use crate::commands::cases::{Expectation, TraceCase, TraceCaseResult};
use crate::commands::journey;
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::Reader;
use crate::render::junit::junit;
use crate::render::printer::Printer;
use crate::render::trace::{case as of_case, trace as as_text};
use crate::tree::translation::{TranslatedCluster, TreeInput};

/// Where traces come from.
enum TraceSource<'a> {
    Files(&'a TranslatedCluster),
    Agent(QueryClient<'a>),
}

/// Traces one request, or each request in a file.
///
/// # Errors
/// When an argument is invalid, files can't be read, or the agent doesn't respond.
pub fn run(args: &Trace, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Trace {
        request,
        gateway,
        live,
        namespace,
        follow,
        cases,
        junit,
        files,
        agent,
        output,
        tree,
        ..
    } = args;
    if let [word] = request.as_slice()
        && let Some((kind, name)) = object(word)
    {
        if name.is_empty() {
            return Err(Failure::usage(format!(
                "missing name for {}: use TYPE/NAME",
                kind.kind().to_lowercase()
            )));
        }
        if !files.is_empty() {
            return Err(Failure::usage(
                "tracing an object's changes needs a running agent: remove -f",
            ));
        }
        if *live {
            return Err(Failure::usage("--live needs a URL, not an object"));
        }
        return journey::run(kind, name, namespace, *follow, agent, *output, printer);
    }
    if *follow {
        return Err(Failure::usage(
            "--follow needs an object: trace httproute/NAME --follow",
        ));
    }
    let gateway = gateway.as_deref().map(key).transpose().map_err(Failure::usage)?;
    let cases = cases.as_ref().map(|path| reader.file(path)).transpose()?;
    let cases = cases.map(|file| {
        gateway_shared::yaml::file::<Vec<TraceCase>>(&file.text)
            .map_err(|error| Failure::new(Exit::BadInput, format!("{}: {error}", file.name)))
    });
    let cases = cases.transpose()?;
    let gateway = gateway.as_ref();
    let request = cases.is_none().then(|| request_of(args)).transpose()?;
    let tls = client_tls(&args.connection, reader)?;
    let answer = |source: &TraceSource<'_>, printer: &mut Printer<'_>| match &request {
        Some(request) => trace_request(args, source, request, gateway, tls.clone(), printer),
        None => trace_cases(args, source, cases.as_deref().unwrap_or_default(), gateway, printer),
    };
    let namespace = namespace.namespace.as_deref();
    if let Some(client) = QueryClient::or_cluster_unless_files(files, agent, namespace, printer)? {
        return answer(&TraceSource::Agent(client), printer);
    }
    let mut input = TreeInput::new(files, tree, namespace, reader, printer)?;
    input.assumes_fetches = true;
    let tree = input.read(reader)?.select(agent.connection.cluster.as_deref())?;
    let has_route = |cluster: &TranslatedCluster| {
        request.as_ref().is_none_or(|request| {
            TraceSource::Files(cluster)
                .trace(request, gateway)
                .is_ok_and(|it| it.winner().is_some())
        })
    };
    let is_text = matches!(output, Format::Table | Format::Wide) && junit.is_none();
    input.for_each(&tree, is_text, has_route, printer, |cluster, printer| {
        answer(&TraceSource::Files(cluster), printer)
    })
}

/// Traces the requests of `--cases`.
fn trace_cases(
    args: &Trace,
    source: &TraceSource<'_>,
    cases: &[TraceCase],
    gateway: Option<&ObjectKey>,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let results = run_cases(cases, source, gateway, args.output, printer)?;
    if let Some(path) = &args.junit {
        let results = results.iter().map(|it| (it.name.as_str(), it.differences.as_slice()));
        std::fs::write(path, junit("routes", results))
            .map_err(|error| Failure::new(Exit::BadInput, format!("{} can't be written: {error}", path.display())))?;
    }
    let doubts = |it: &TraceCaseResult| {
        let without_agent = it.trace.source.iter().flat_map(|source| &source.unknown);
        it.trace
            .redacted
            .iter()
            .chain(&it.trace.unknown)
            .chain(without_agent)
            .cloned()
            .collect::<Vec<_>>()
            .join("; ")
    };
    let (unknown, known): (Vec<_>, Vec<_>) = results.iter().partition(|it| !doubts(it).is_empty());
    unknown
        .iter()
        .for_each(|it| printer.warning(&format!("{}: {}", it.name, doubts(it))));
    let failed = known.iter().any(|it| !it.differences.is_empty());
    let passed = if unknown.is_empty() {
        Exit::Success
    } else {
        Exit::Undetermined
    };
    Ok(if failed { Exit::Problem } else { passed })
}

/// The request that the arguments describe.
fn request_of(args: &Trace) -> Result<Request, Failure> {
    let Trace {
        request,
        headers,
        server_name,
        client,
        connection,
        ..
    } = args;
    let (method, url) = match request.as_slice() {
        [method, url] => (method.as_str(), url.as_str()),
        [url] => ("GET", url.as_str()),
        _ => return Err(Failure::usage("no request given: pass a URL")),
    };
    let mut request = Request::parse(method, url, headers, server_name.as_deref()).map_err(Failure::usage)?;
    request.from = client.or(connection.haproxy_clientip);
    request.proxy_header = connection.haproxy_protocol || connection.haproxy_clientip.is_some();
    request.client_certificate = connection.cert.is_some();
    if !request.secure && (connection.cert.is_some() || connection.cacert.is_some()) {
        return Err(Failure::usage(
            "--cert and --cacert need a URL with TLS, such as https://",
        ));
    }
    Ok(request)
}

/// Traces one request, and sends it with `--live`.
fn trace_request(
    args: &Trace,
    source: &TraceSource<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
    tls: ClientTls,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let Trace {
        connection,
        live,
        all_proxies,
        all,
        expect,
        expect_route,
        output,
        ..
    } = args;
    let mut found = match source {
        TraceSource::Agent(client) if *live => client.agent()?.send(request, gateway, tls, *all_proxies)?,
        _ => source.trace(request, gateway)?,
    };
    if let TraceSource::Agent(client) = source {
        client.add_pod_causes_to_trace(&args.agent.connection, &mut found);
    }
    print(&found, *output, *all, printer)?;
    if connection.cacert.is_some() && found.live.iter().any(|it| it.response.is_some() && it.chain.is_none()) {
        return Err(
            Failure::new(Exit::Undetermined, "the agent didn't verify the certificate").hint("upgrade the agent"),
        );
    }
    let has_unchecked_routes = matches!(source, TraceSource::Files(it) if it.cluster.sources.unknowns.routes.is_some());
    if has_unchecked_routes && found.winner().is_none() && !found.succeeds() {
        printer.warning(
            "a Route that wasn't checked may match this request; to render charts, pass --download or --chart-dir DIR",
        );
        return Ok(Exit::Undetermined);
    }
    if report_gaps(found.source.as_ref(), printer) != Exit::Success || is_undetermined(&found) {
        return Ok(Exit::Undetermined);
    }
    let expected = Expectation {
        status: *expect,
        route: expect_route.clone(),
        ..Expectation::default()
    };
    if expected.is_set() {
        let wrong = expected.differences(&found);
        wrong.iter().for_each(|wrong| printer.error(wrong, &[]));
        return Ok(if wrong.is_empty() { Exit::Success } else { Exit::Problem });
    }
    let is_well = found.succeeds() && found.live.iter().all(LiveResult::is_as_predicted);
    Ok(if is_well { Exit::Success } else { Exit::Problem })
}

/// Whether the trace shows neither a success nor a failure.
fn is_undetermined(found: &Report) -> bool {
    let has = |rating| {
        found
            .live
            .iter()
            .any(|observed| observed.rating(&found.request) == rating)
    };
    let is_open = found.unknown.is_some() || has(Rating::Unknown);
    found.unsent.is_some() || !found.redacted.is_empty() || (is_open && found.succeeds() && !has(Rating::Failure))
}

/// Reads the files that the TLS flags name.
fn client_tls(flags: &ClientConnection, reader: &mut Reader<'_>) -> Result<ClientTls, Failure> {
    let mut read = |path: &Option<PathBuf>| match path.as_ref().map(|path| reader.file(path)).transpose()? {
        Some(file) if !file.text.contains("-----BEGIN ") => Err(Failure::new(
            Exit::BadInput,
            format!("{}: the file isn't in PEM format", file.name),
        )),
        file => Ok(file.map(|file| file.text.into_bytes())),
    };
    let certificate = read(&flags.cert)?.unwrap_or_default();
    let key = read(&flags.key)?.unwrap_or_else(|| certificate.clone());
    Ok(ClientTls {
        certificate,
        key,
        ca: read(&flags.cacert)?.unwrap_or_default(),
        insecure: flags.insecure,
    })
}

/// Parses `TYPE/NAME`. No host is named like a type, so it can't be a URL.
fn object(word: &str) -> Option<(ExplainKind, &str)> {
    let (kind, name) = word.split_once('/')?;
    Some((ExplainKind::parse(kind)?, name)).filter(|(_, name)| !name.contains('/'))
}

/// `namespace/name`.
fn key(text: &str) -> Result<ObjectKey, String> {
    let (namespace, name) = text
        .split_once('/')
        .ok_or_else(|| format!("`{text}` is not a valid Gateway: use NAMESPACE/NAME"))?;
    Ok(ObjectKey::new(namespace, name))
}

impl TraceSource<'_> {
    fn trace(&self, request: &Request, gateway: Option<&ObjectKey>) -> Result<Report, Failure> {
        match self {
            Self::Agent(live) => live.trace(request, gateway),
            Self::Files(cluster) => local::trace(&cluster.context(), request, gateway),
        }
    }
}

/// Traces every case, and prints its name and any mismatches.
fn run_cases(
    cases: &[TraceCase],
    source: &TraceSource<'_>,
    gateway: Option<&ObjectKey>,
    format: Format,
    printer: &mut Printer<'_>,
) -> Result<Vec<TraceCaseResult>, Failure> {
    let style = printer.style;
    let mut results = Vec::new();
    for case in cases {
        let request = case
            .request()
            .map_err(|why| Failure::new(Exit::BadInput, format!("{}: {why}", case.title())))?;
        let trace = source.trace(&request, gateway)?;
        let differences = case.expect.differences(&trace);
        match format {
            Format::Table | Format::Wide => printer.data(&of_case(case.title(), &trace, &differences, &style))?,
            Format::Name => printer.data(&name(&trace))?,
            // The results are printed below, as one document.
            Format::Json | Format::Yaml => {}
        }
        results.push(TraceCaseResult {
            name: case.title().to_owned(),
            differences,
            trace,
        });
    }
    match format {
        Format::Json => printer.document(DocumentFormat::Json, &results)?,
        Format::Yaml => printer.document(DocumentFormat::Yaml, &results)?,
        Format::Table | Format::Wide | Format::Name => {}
    }
    Ok(results)
}

/// The name of the matching Route, as a line. Empty if no Route matches.
fn name(found: &Report) -> String {
    let route = found.winner().and_then(|route| route.object.as_ref());
    route
        .map(|route| format_line!("{}/{}", route.kind.to_lowercase(), route.name))
        .unwrap_or_default()
}

fn print(found: &Report, format: Format, all: bool, printer: &mut Printer<'_>) -> Result<(), Failure> {
    let style = printer.style;
    match format {
        Format::Table | Format::Wide => printer.data(&as_text(found, &style, all || format == Format::Wide)),
        Format::Json => printer.document(DocumentFormat::Json, found),
        Format::Yaml => printer.document(DocumentFormat::Yaml, found),
        Format::Name => printer.data(&name(found)),
    }
}
