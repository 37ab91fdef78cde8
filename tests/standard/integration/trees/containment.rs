//! A tree reaches neither the network nor a file outside itself.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::symlink;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gateway_plugin_input::exit::Exit;

use super::charts::{release, write_chart};
use super::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined, wrong_port};

/// An HTTP server on loopback that returns one text for every path.
struct Server {
    url: String,
    connections: Arc<AtomicUsize>,
}

impl Server {
    fn with(body: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/file", listener.local_addr().unwrap());
        let connections = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&connections);
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                counted.fetch_add(1, Ordering::SeqCst);
                BufReader::new(&stream)
                    .lines()
                    .map_while(Result::ok)
                    .find(String::is_empty);
                let length = body.len();
                let _ = write!(
                    stream,
                    "HTTP/1.1 200 OK\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}"
                );
            }
        });
        Self { url, connections }
    }

    fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }
}

/// A Git work tree with a Gateway and a Route. `more` continues the list of resources of its kustomization.
fn shop(more: &str) -> Repository {
    Repository::with(&[
        (".git/HEAD", ""),
        ("kustomization.yaml", &format!("resources:\n- all.yaml\n{more}")),
        ("all.yaml", &joined(&[CLASS, GATEWAY, ROUTE, SERVICE])),
    ])
}

/// A Route with an error.
fn outsider() -> String {
    wrong_port()
        .replace("name: shop,", "name: outsider,")
        .replace("shop.example", "outside.example")
}

fn transformer(kind: &str, fields: &str) -> String {
    format!("apiVersion: builtin\nkind: {kind}\nmetadata: {{name: t}}\n{fields}\n")
}

#[test]
fn transformer_with_a_field_that_is_not_allowed_is_left_out_and_fetches_nothing() {
    let server = Server::with(ROUTE.to_owned());
    let url = &server.url;
    for written in [
        transformer("PatchStrategicMergeTransformer", &format!("path\u{17f}: ['{url}']")),
        transformer("PatchTransformer", &format!("PATH: '{url}'")),
        transformer("ReplacementTransformer", &format!("replacements: [{{path: '{url}'}}]")),
        transformer("ValueAddTransformer", &format!("targetFilePath: '{url}'")),
        format!("'{url}#': x\napiVersion: builtin\nkind: LabelTransformer\n"),
        "apiVersion: builtin\nkind: LabelTransformer\nlabels: {a: b}\n".to_owned(),
    ] {
        let repository = shop(&format!("transformers: [t.yaml, {}]\n", serde_json::json!(written)));
        repository.write("t.yaml", &written);
        for command in ["analyze TREE", "analyze -k TREE --download"] {
            repository
                .run(command)
                .is_clean(&["t.yaml of kustomization.yaml", "the transformer isn't run"]);
        }
        assert_eq!(server.connections(), 0, "{written}");
    }
}

#[test]
fn built_in_generator_and_validator_fetch_nothing() {
    let server = Server::with(ROUTE.to_owned());
    let repository = shop("generators: [generator.yaml]\nvalidators: [validator.yaml]\n");
    repository.write(
        "generator.yaml",
        &transformer("ConfigMapGenerator", &format!("files: ['{}']", server.url)),
    );
    repository.write(
        "validator.yaml",
        &transformer("PatchTransformer", &format!("path: '{}'", server.url)),
    );
    repository.analyze().is_clean(&["not checked: generator.yaml"]);
    assert_eq!(server.connections(), 0);
}

#[test]
fn transformer_with_known_fields_applies() {
    let repository = shop("transformers: [t.yaml]\n");
    let patch = "target: {kind: Service}\npatch: '- {op: replace, path: /spec/ports/0/port, value: 81}'";
    let labels = "labels: {team: a}\nfieldSpecs: [{path: metadata/labels, create: true}]";
    let both = joined(&[
        &transformer("PatchTransformer", patch),
        &transformer("LabelTransformer", labels),
    ]);
    repository.write("t.yaml", &both);
    repository
        .analyze()
        .is(Exit::Problem, &["EGX-2201", "its ports are 81"])
        .lacks("not checked");
}

#[test]
fn unknown_field_of_a_kustomization_is_reported() {
    shop("patchez: []\n").analyze().is(
        Exit::Problem,
        &["EGX-9105", "not checked: `patchez` of kustomization.yaml"],
    );
    shop("images: [{name: a, file: b}]\n")
        .analyze()
        .is(Exit::Problem, &["EGX-9105", "`images[0].file`"]);
}

#[test]
fn remote_resource_is_fetched_only_with_download() {
    let server = Server::with(outsider());
    let repository = shop(&format!("- {}\n", server.url));
    for command in ["analyze TREE", "analyze -k TREE"] {
        repository
            .run(command)
            .is_clean(&[&format!("not checked: {}", server.url)]);
    }
    assert_eq!(server.connections(), 0);
    repository
        .run("analyze TREE --download")
        .is(Exit::Problem, &["shop/outsider"]);
}

/// With `-k`, kustomize gets the kustomization itself if the copy lacks a file. Only the kernel stops this request.
#[cfg(target_os = "linux")]
#[test]
fn kustomize_that_is_given_a_url_cannot_connect_without_download() {
    let server = Server::with(wrong_port());
    let repository = shop(&format!("patches: [{{path: '{}'}}]\n", server.url));
    repository
        .run("analyze -k TREE")
        .is(Exit::BadInput, &["socket: permission denied", "--download"]);
    assert_eq!(server.connections(), 0);
    repository
        .run("analyze -k TREE --download")
        .is(Exit::Problem, &["EGX-2201"]);
}

#[test]
fn url_that_is_a_local_path_is_refused_with_download() {
    let outside = Repository::with(&[
        ("kustomization.yaml", "resources: [route.yaml]\n"),
        ("route.yaml", &outsider()),
    ]);
    let path = outside.0.path().display();
    let up = "/..".repeat(12);
    for reference in [
        format!("a:/{up}{path}"),
        format!("git::a{up}{path}"),
        format!("git@{up}{path}"),
        format!("ssh:/{up}{path}"),
        format!("FILE://{path}"),
        format!("git::file://{path}"),
        "ssh://git.example.invalid/team/bases?ref=--help".to_owned(),
    ] {
        let repository = shop(&format!("- '{reference}'\n"));
        for command in ["analyze TREE --download", "analyze -k TREE --download"] {
            repository
                .run(command)
                .is_clean(&["could name a path outside the tree"])
                .lacks("shop/outsider");
        }
    }
}

#[test]
fn only_base_outside_the_work_tree_is_not_read_with_k() {
    let outside = Repository::with(&[
        ("kustomization.yaml", "resources: [route.yaml]\n"),
        ("route.yaml", &outsider()),
    ]);
    let kustomization = format!("resources: [../{}]\n", outside.0.path().file_name().unwrap().display());
    let repository = Repository::with(&[(".git/HEAD", ""), ("kustomization.yaml", &kustomization)]);
    repository
        .run("analyze -k TREE")
        .is(Exit::Success, &["outside the tree"])
        .lacks("shop/outsider");
}

#[test]
fn file_in_the_directory_of_git_is_not_read() {
    let repository = shop("- .git/route.yaml\n");
    repository.write(".git/route.yaml", &outsider());
    repository.analyze().is_clean(&["outside the tree"]);
}

#[test]
fn ignore_file_that_is_a_link_or_a_pipe_is_not_read() {
    let outside = Repository::with(&[("patterns", "route.yaml\n")]);
    for name in [".gitignore", "apps/.gitignore", ".git/info/exclude"] {
        let repository = Repository::with_gateway(&[("apps/route.yaml", &joined(&[ROUTE, SERVICE]))]);
        std::fs::create_dir_all(repository.path(".git/info")).unwrap();
        let path = repository.path(name);
        for target in [outside.path("patterns"), "/dev/zero".into()] {
            symlink(target, &path).unwrap();
            repository.analyze().is_clean(&[]);
            std::fs::remove_file(&path).unwrap();
        }
        assert!(
            std::process::Command::new("mkfifo")
                .arg(&path)
                .status()
                .unwrap()
                .success()
        );
        repository.analyze().is_clean(&[]);
        std::fs::remove_file(&path).unwrap();
        repository.write(name, "route.yaml\n");
        repository
            .analyze()
            .is(Exit::Undetermined, &["no Route", "ignored by Git"]);
    }
}

#[test]
fn nearest_ignore_file_takes_precedence_and_those_of_parents_apply() {
    let repository = Repository::with(&[
        (".git/HEAD", ""),
        (".gitignore", "*.local.yaml\n"),
        ("apps/.gitignore", "!shop.local.yaml\n"),
        ("apps/shop.local.yaml", &joined(&[CLASS, GATEWAY, ROUTE, SERVICE])),
        ("apps/other.local.yaml", &outsider()),
    ]);
    repository.analyze().is_clean(&[]);
    repository.run("analyze TREE/apps").is_clean(&[]);
}

#[test]
fn manifest_that_is_a_pipe_is_not_opened() {
    let repository = Repository::with_gateway(&[("shop.yaml", &joined(&[ROUTE, SERVICE]))]);
    assert!(
        std::process::Command::new("mkfifo")
            .arg(repository.path("pipe.yaml"))
            .status()
            .unwrap()
            .success()
    );
    repository.analyze().is_clean(&[]);
    repository
        .run("translate -f TREE")
        .is(Exit::BadInput, &["pipe.yaml: it isn't a regular file"]);
}

#[test]
fn chart_directory_in_the_tree_may_not_link_outside() {
    let outside = Repository::with(&[("route.yaml", &outsider())]);
    let repository = Repository::with_gateway(&[("shop.yaml", &release("shop", "shop", "{}"))]);
    write_chart(&repository, ".copies/app");
    repository.run("analyze TREE --chart-dir TREE/.copies").is_clean(&[]);
    symlink(
        outside.path("route.yaml"),
        repository.path(".copies/app/templates/route.yaml"),
    )
    .unwrap();
    let output = repository.run("analyze TREE --chart-dir TREE/.copies");
    output
        .is(Exit::Undetermined, &["has a link that isn't followed"])
        .lacks("shop/outsider");
}

#[test]
fn dependency_whose_copy_links_outside_is_listed_as_not_checked() {
    let outside = Repository::with(&[("route.yaml", &outsider())]);
    let wrapper = "apiVersion: v2\nname: wrapper\nversion: 1.0.0\ndependencies: [{name: app, version: 1.0.0}]\n";
    let repository = Repository::with_gateway(&[("wrapper/Chart.yaml", wrapper)]);
    write_chart(&repository, ".copies/app");
    let link = repository.path(".copies/app/templates/route.yaml");
    symlink(outside.path("route.yaml"), link).unwrap();
    repository
        .run("analyze TREE --chart-dir TREE/.copies")
        .is(Exit::Undetermined, &["not checked:", "has a link that isn't followed"])
        .lacks("shop/outsider");
}

/// The commands that take the output of kustomize as it is, and need no agent.
const PLAIN_COMMANDS: [&str; 4] = ["translate", "snapshot", "ir", "explain xds infra/edge/http"];

#[test]
fn translate_with_k_prints_the_same_as_for_the_output_of_kubectl() {
    let repository = Repository::with(&[
        ("base/kustomization.yaml", "resources: [all.yaml]\n"),
        ("base/all.yaml", &joined(&[CLASS, GATEWAY, ROUTE, SERVICE])),
        (
            "prod/host.yaml",
            "- {op: replace, path: /spec/hostnames/0, value: prod.example.com}\n",
        ),
    ]);
    let target = "{group: gateway.networking.k8s.io, version: v1, kind: HTTPRoute, name: shop}";
    let overlay = format!("resources: [../base]\npatchesJson6902: [{{path: host.yaml, target: {target}}}]\n");
    repository.write("prod/kustomization.yaml", &overlay);
    let built = std::process::Command::new("kubectl")
        .arg("kustomize")
        .arg(repository.path("prod"))
        .output()
        .unwrap();
    repository.write("built.yaml", &String::from_utf8(built.stdout).unwrap());
    let expected = repository.run("translate -f TREE/built.yaml --to ir");
    expected.is(Exit::Success, &["prod.example.com"]);
    assert_eq!(repository.run("translate -k TREE/prod --to ir").1, expected.1);
    repository.write(".git/HEAD", "");
    assert_eq!(repository.run("translate -k TREE/prod --to ir").1, expected.1);
}

#[test]
fn plain_commands_with_k_fetch_a_remote_resource_only_with_download() {
    let server = Server::with(outsider());
    let repository = shop(&format!("- {}\n", server.url));
    for command in PLAIN_COMMANDS {
        repository
            .run(&format!("{command} -k TREE"))
            .is(Exit::BadInput, &[&server.url, "pass --download"]);
    }
    repository
        .run("convert -k TREE")
        .is(Exit::BadInput, &[&server.url, "pass --download"]);
    assert_eq!(server.connections(), 0);
    repository
        .run("translate -k TREE --download")
        .is(Exit::Success, &["outsider"]);
}

#[cfg(target_os = "linux")]
#[test]
fn translate_with_k_cannot_connect_without_download() {
    let server = Server::with(wrong_port());
    let repository = shop(&format!("patches: [{{path: '{}'}}]\n", server.url));
    repository
        .run("translate -k TREE")
        .is(Exit::BadInput, &["socket: permission denied", "--download"]);
    assert_eq!(server.connections(), 0);
}

#[test]
fn translate_with_k_refuses_what_a_tree_leaves_out() {
    let outside = Repository::with(&[
        ("kustomization.yaml", "resources: [route.yaml]\n"),
        ("route.yaml", &outsider()),
    ]);
    let base = format!("- ../{}\n", outside.0.path().file_name().unwrap().display());
    for (more, why) in [
        (base.as_str(), "outside the tree"),
        (
            "secretGenerator: [{name: git, files: [.git/HEAD]}]\n",
            "outside the tree",
        ),
        ("Resources: []\n", "the field is unknown"),
        ("ba\u{17f}es: []\n", "the field is unknown"),
        ("resources: []\n", "a repeated key"),
        ("images: [{name: a, file: b}]\n", "`images[0].file`"),
        ("validators: [validator.yaml]\n", "validators aren't run"),
    ] {
        shop(more)
            .run("translate -k TREE")
            .is(Exit::BadInput, &[why, "build them yourself"]);
    }
}

#[test]
fn base_that_only_kustomize_would_see_is_not_read_with_k() {
    let outside = Repository::with(&[
        ("kustomization.yaml", "resources: [route.yaml]\n"),
        ("route.yaml", &outsider()),
    ]);
    let base = format!("../{}", outside.0.path().file_name().unwrap().display());
    for (more, why) in [
        (format!("- !!binary {}\n", STANDARD.encode(&base)), "a YAML tag"),
        (format!("- missing.yaml\n<<: {{resources: [{base}]}}\n"), "a merge key"),
        (
            format!("commonLabels: {{}}\n<<: {{resources: [{base}]}}\n"),
            "a merge key",
        ),
        (
            format!("#\u{85}- !!binary {}\n", STANDARD.encode(&base)),
            "a Unicode line break",
        ),
    ] {
        let repository = shop(&more);
        repository
            .run("translate -k TREE")
            .is(Exit::BadInput, &[why])
            .lacks("outsider");
        repository.run("analyze -k TREE").lacks("outsider");
    }
}

#[test]
fn translate_with_k_runs_built_in_plugins_that_name_files_of_the_tree() {
    let repository = shop("transformers: [patch.yaml]\ngenerators: [generator.yaml]\n");
    repository.write(
        "patch.yaml",
        &transformer("PatchTransformer", "path: ops.json\ntarget: {kind: HTTPRoute}"),
    );
    repository.write(
        "ops.json",
        r#"[{"op": "replace", "path": "/spec/hostnames/0", "value": "new.example.com"}]"#,
    );
    repository.write(
        "generator.yaml",
        &transformer("ConfigMapGenerator", "files: [key=ops.json]"),
    );
    repository
        .run("translate -k TREE")
        .is(Exit::Success, &["new.example.com"]);

    repository.write(
        "generator.yaml",
        &transformer("ConfigMapGenerator", "files: [key=.git/HEAD]"),
    );
    repository
        .run("translate -k TREE")
        .is(Exit::BadInput, &[".git/HEAD", "outside the tree"]);
}

#[test]
fn translate_with_k_checks_a_linked_base_from_its_target() {
    let outside = Repository::with(&[
        ("kustomization.yaml", "resources: [route.yaml]\n"),
        ("route.yaml", &outsider()),
    ]);
    let name = outside.0.path().file_name().unwrap().display();
    let repository = shop("- apps/link\n");
    repository.write("base/kustomization.yaml", &format!("resources: [../../{name}]\n"));
    std::fs::create_dir(repository.path("apps")).unwrap();
    symlink("../base", repository.path("apps/link")).unwrap();
    repository
        .run("translate -k TREE")
        .is(Exit::BadInput, &["outside the tree"]);
}

#[test]
fn kustomization_that_links_outside_the_tree_is_named() {
    let outside = Repository::with(&[("kustomization.yaml", "resources: []\n")]);
    let repository = Repository::with_gateway(&[("shop.yaml", &joined(&[ROUTE, SERVICE]))]);
    std::fs::create_dir(repository.path("other")).unwrap();
    symlink(
        outside.path("kustomization.yaml"),
        repository.path("other/kustomization.yaml"),
    )
    .unwrap();
    repository
        .analyze()
        .is_clean(&["not checked: other/kustomization.yaml", "outside the tree"]);
}
