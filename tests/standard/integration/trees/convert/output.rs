//! The summary of `convert`, and the files of `--output-dir`.

use std::collections::BTreeSet;
use std::os::unix::fs::{PermissionsExt as _, symlink};

use gateway_plugin_input::exit::Exit;

use super::{CONTROLLER, convert, ingress};
use crate::trees::{Repository, joined};

const WRITE: &str = "convert -f TREE/in --output-dir TREE/out";

const SNIPPET: &str = "configuration-snippet: 'if ($http_x_key != a) { return 403; }'";

const USERS: &str = "apiVersion: v1
kind: Secret
metadata: {name: users, namespace: shop}
stringData: {auth: 'ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ='}
";

fn shop() -> Repository {
    let admin = ingress("admin", &["auth-type: basic", "auth-secret: users"]);
    Repository::with(&[
        ("in/controller.yaml", CONTROLLER),
        ("in/cart.yaml", &ingress("cart", &[])),
        ("in/admin.yaml", &joined(&[&admin, USERS])),
    ])
}

#[test]
fn output_dir_has_a_file_for_each_application_and_a_private_one_for_secrets() {
    let repository = shop();
    repository
        .run(WRITE)
        .is(
            Exit::Success,
            &["Wrote 5 files", "out/secrets.yaml has password hashes"],
        )
        .lacks("kind: HTTPRoute");
    assert!(repository.read("out/shared.yaml").contains("kind: Gateway\n"));
    assert!(repository.read("out/shop/cart.yaml").contains("cart.example.com"));
    assert!(!repository.read("out/shop/cart.yaml").contains("admin"));
    let mode = repository
        .path("out/secrets.yaml")
        .metadata()
        .unwrap()
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o600);

    let built = std::process::Command::new("kubectl")
        .arg("kustomize")
        .arg(repository.path("out"))
        .output()
        .unwrap();
    assert!(built.status.success(), "{built:?}");
    let kinds = |text: &str| {
        let mut kinds: Vec<String> = text.lines().map(str::to_owned).collect();
        kinds.retain(|line| line.starts_with("kind: "));
        kinds.sort();
        kinds
    };
    let built = String::from_utf8(built.stdout).unwrap();
    let inputs = ["controller", "cart", "admin"].map(|name| repository.read(&format!("in/{name}.yaml")));
    let (_, printed, _) = convert(&inputs.each_ref().map(String::as_str), &[]);
    assert!(!built.contains("\nkind: Secret\n"), "{built}");
    assert_eq!(kinds(&(built + &repository.read("out/secrets.yaml"))), kinds(&printed));
}

#[test]
fn any_valid_label_names_a_file_and_no_two_files_differ_only_in_case() {
    let repository = Repository::with(&[("in/controller.yaml", CONTROLLER)]);
    let labels = [
        ("a", "My_App"),
        ("b", "my-app"),
        ("c", "Web"),
        ("d", "web"),
        ("e", "WEB"),
    ];
    for (name, label) in labels {
        let labelled = format!("  labels: {{app: {label}}}\n  namespace: shop");
        let text = ingress(name, &[]).replace("  namespace: shop", &labelled);
        repository.write(&format!("in/{name}.yaml"), &text);
    }
    repository.run(WRITE).is(Exit::Success, &[]);
    assert!(repository.read("out/shop/My_App.yaml").contains("a.example.com"));
    assert!(repository.read("out/shop/web.yaml").contains("d.example.com"));

    let entries = repository.path("out/shop").read_dir().unwrap();
    let files: BTreeSet<_> = entries
        .map(|entry| entry.unwrap().file_name().to_ascii_lowercase())
        .collect();
    assert_eq!(files.len(), labels.len(), "{files:?}");
    let built = std::process::Command::new("kubectl")
        .arg("kustomize")
        .arg(repository.path("out"))
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&built.stdout);
    for (name, _) in labels {
        assert!(text.contains(&format!(" {name}.example.com")), "{built:?}");
    }
}

#[test]
fn second_run_writes_the_same_bytes_also_if_it_reads_its_own_output() {
    let repository = shop();
    let names = ["kustomization", "shared", "secrets", "shop/cart", "shop/admin"];
    let texts = || names.map(|name| repository.read(&format!("out/{name}.yaml")));
    repository.run(WRITE).is(Exit::Success, &[]);
    let first = texts();
    repository
        .run("convert -f TREE --output-dir TREE/out")
        .is(Exit::Success, &[])
        .lacks("earlier run");
    assert_eq!(texts(), first);
}

#[test]
fn foreign_or_edited_file_is_kept_and_nothing_is_written() {
    let repository = shop();
    repository.write("out/shop/cart.yaml", "mine\n");
    repository
        .run(&format!("{WRITE} --cases TREE/cases.yaml"))
        .is(Exit::BadInput, &["out/shop/cart.yaml wasn't written by convert"]);
    assert_eq!(repository.read("out/shop/cart.yaml"), "mine\n");
    for name in ["out/shared.yaml", "out/shop/admin.yaml", "cases.yaml"] {
        assert!(!repository.path(name).exists(), "{name}");
    }

    std::fs::remove_file(repository.path("out/shop/cart.yaml")).unwrap();
    repository.run(WRITE).is(Exit::Success, &[]);
    let edited = repository.read("out/shared.yaml") + "# mine\n";
    repository.write("out/shared.yaml", &edited);
    repository
        .run(WRITE)
        .is(Exit::BadInput, &["out/shared.yaml was edited"]);
    assert_eq!(repository.read("out/shared.yaml"), edited);
}

#[test]
fn stale_file_is_named_and_kept_but_leaves_the_kustomization() {
    let repository = shop();
    repository.write("out/shop/notes.yaml", "mine\n");
    repository.run(WRITE).is(Exit::Success, &[]);
    std::fs::remove_file(repository.path("in/cart.yaml")).unwrap();
    repository
        .run(WRITE)
        .is(Exit::Success, &["not in kustomization.yaml: out/shop/cart.yaml. If"]);
    assert!(repository.path("out/shop/cart.yaml").exists());
    assert!(!repository.read("out/kustomization.yaml").contains("cart"));
}

#[test]
fn name_or_link_that_leads_out_of_the_directory_is_refused() {
    for (old, new) in [
        ("name: cart\n", "name: ../../x\n"),
        ("namespace: shop", "namespace: .."),
        ("namespace: shop", "namespace: shop\n  labels: {app: ../../x}"),
    ] {
        let repository = shop();
        repository.write("in/cart.yaml", &ingress("cart", &[]).replace(old, new));
        repository.run(WRITE).is(Exit::BadInput, &[".."]);
        assert_eq!(repository.path("").read_dir().unwrap().count(), 1);
    }

    let repository = shop();
    repository.write("out/README.md", "");
    symlink(repository.path("in"), repository.path("out/shop")).unwrap();
    repository
        .run(WRITE)
        .is(Exit::BadInput, &["out/shop is a file or a link"]);
}

#[test]
fn note_of_many_ingresses_is_printed_once_and_last() {
    let mut documents: Vec<String> = (10..94)
        .map(|index| ingress(&format!("app{index}"), &[SNIPPET]))
        .collect();
    documents.push(CONTROLLER.to_owned());
    let documents: Vec<&str> = documents.iter().map(String::as_str).collect();

    let (exit, _, err) = convert(&documents, &[]);
    assert_eq!(exit, Exit::Problem);
    assert!(err.lines().count() <= 50, "{err}");
    let (before, after) = err.split_once("configuration-snippet: not converted").unwrap();
    assert!(before.contains("Check against our model of ingress-nginx"), "{err}");
    assert!(
        after.contains("84 Ingresses: shop/app10,") && !after.contains("shop/app93"),
        "{err}"
    );
    assert!(
        !after.contains("configuration-snippet:") && !err.to_lowercase().contains("proof"),
        "{err}"
    );
    assert!(convert(&documents, &["--all"]).2.contains("shop/app93"));
}

#[test]
fn missing_controller_is_named_first_and_nothing_is_called_ready() {
    let (exit, _, err) = convert(&[&ingress("cart", &[])], &[]);
    assert_eq!(exit, Exit::Problem);
    assert!(err.starts_with("Input\n") && !err.contains(" ready"), "{err}");
    assert!(
        err.ends_with("Still to decide on: what the input lacks (listed first)\n"),
        "{err}"
    );
}

#[test]
fn string_that_kubectl_reads_as_a_number_is_quoted() {
    let snippet = "configuration-snippet: 'more_set_headers \"X-A: 1_000\";'";
    let settings = "data: {allow-snippet-annotations: 'true', annotations-risk-level: Critical}";
    let controller = CONTROLLER.replace("data: {}", settings);
    let (_, out, _) = convert(&[&ingress("cart", &[snippet]), &controller], &[]);
    assert!(out.contains("value: '1_000'"), "{out}");
}

#[test]
fn gateway_class_flag_names_the_class_of_the_new_gateway() {
    let documents = [&ingress("cart", &[]), CONTROLLER];
    let (_, out, _) = convert(&documents, &["--gateway-class", "eg"]);
    assert!(out.contains("gatewayClassName: eg\n"), "{out}");
    assert_eq!(convert(&documents, &["--gateway-class", "a,b"]).0, Exit::Usage);
}
