//! A small tree that asks for much is refused with the name of the limit.

use gateway_plugin_input::exit::Exit;

use super::flux::kustomization;
use super::{GATEWAY, ROUTE, Repository};

const BYTES: &str = "rendering needs more than the limit of 512 MiB";
const CYCLE: &str = "app: a chart depends on itself";
const OBJECTS: &str = "rendering makes more than the limit of 500000 objects";

fn chart(template: &str) -> Repository {
    Repository::with_gateway(&[
        ("app/Chart.yaml", "apiVersion: v2\nname: app\nversion: 1.0.0\n"),
        ("app/templates/all.yaml", template),
    ])
}

#[test]
fn base_that_is_included_twice_at_each_level_is_refused() {
    for first in ["resources: [route.yaml]\n", "resources: []\n"] {
        let repository = Repository::with_gateway(&[("k0/kustomization.yaml", first), ("k0/route.yaml", ROUTE)]);
        repository.write(".git/HEAD", "");
        for level in 1..30 {
            let base = format!("../k{}", level - 1);
            repository.write(
                &format!("k{level}/kustomization.yaml"),
                &format!("resources: [{base}, {base}]\n"),
            );
        }
        repository.analyze().is(Exit::BadInput, &[&format!("k29: {OBJECTS}")]);
        repository.run("analyze -k TREE/k29").is(Exit::BadInput, &[OBJECTS]);
        repository.run("translate -k TREE/k29").is(Exit::BadInput, &[OBJECTS]);
    }
}

#[test]
fn variable_that_grows_at_each_level_is_refused() {
    for value in ["${V}".repeat(40), format!("${{V//x/{}}}", "x".repeat(100_000))] {
        let repository = Repository::with_gateway(&[]);
        for level in 0..12 {
            let value = if level == 0 { "x".repeat(100_000) } else { value.clone() };
            let variables = format!("  postBuild: {{substitute: {{V: '{value}'}}}}\n");
            let next = kustomization(&format!("k{level}"), &format!("./k{}", level + 1), &variables);
            repository.write(&format!("k{level}/next.yaml"), &next);
        }
        repository.analyze().is(Exit::BadInput, &[BYTES]);
    }
}

#[test]
fn nested_matrix_of_an_application_set_is_refused() {
    let list = |key: &str| format!("{{list: {{elements: [{}]}}}}", format!("{{{key}: x}},").repeat(100));
    let large = format!("{{list: {{elements: [{{a: {}}}]}}}}", "x".repeat(100_000));
    let matrix = |first: &str, second: &str| format!("{{matrix: {{generators: [{first}, {second}]}}}}");
    let generator = matrix(&large, &matrix(&list("b"), &list("c")));
    let set = format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {{name: all}}\nspec:\n  \
         generators: [{generator}]\n  template: {{spec: {{source: {{repoURL: a, path: infra}}}}}}\n"
    );
    let repository = Repository::with_gateway(&[("set.yaml", &set)]);
    repository
        .analyze()
        .is(Exit::BadInput, &[&format!("set.yaml: {BYTES}")]);
}

#[test]
fn aliases_count_with_their_expanded_size_for_each_cluster() {
    let aliases: String = (1..100).map(|at| format!("  k{at}: *a\n")).collect();
    let large = "x".repeat(200_000);
    let map = format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a}}\ndata:\n  k: &a {large}\n{aliases}");
    let repository = Repository::with(&[("map.yaml", &map)]);
    for at in 0..40 {
        repository.write(&format!("clusters/c{at}/gateway.yaml"), GATEWAY);
    }
    repository.analyze().is(Exit::BadInput, &[BYTES]);
}

#[test]
fn chart_that_depends_on_itself_many_times_is_refused() {
    let repository = chart("");
    let dependencies = "- {name: app, version: 1.0.0, repository: 'file://.'}\n".repeat(50);
    repository.write(
        "app/Chart.yaml",
        &format!("{}dependencies:\n{dependencies}", repository.read("app/Chart.yaml")),
    );
    repository.analyze().is(Exit::BadInput, &[CYCLE]);
}

#[test]
fn chart_that_depends_on_a_large_chart_many_times_is_refused() {
    let repository = chart("");
    let dependencies = "- {name: large, version: 1.0.0, repository: 'file://../large'}\n".repeat(100);
    repository.write(
        "app/Chart.yaml",
        &format!("{}dependencies:\n{dependencies}", repository.read("app/Chart.yaml")),
    );
    repository.write("large/Chart.yaml", "apiVersion: v2\nname: large\nversion: 1.0.0\n");
    repository.write("large/large.txt", &"x".repeat(8 << 20));
    repository.analyze().is(Exit::BadInput, &[BYTES]);
}

#[test]
fn chart_that_does_not_end_is_stopped_at_the_time_limit() {
    let endless =
        "{{ $all := until 10000 }}{{ range $all }}{{ range $all }}{{ range $all }}{{ end }}{{ end }}{{ end }}";
    let output = chart(endless).run("analyze TREE --render-timeout 1s");
    output.is(
        Exit::BadInput,
        &["rendering takes longer than the limit of 1s", "--render-timeout"],
    );
}

#[test]
fn chart_output_that_could_hold_millions_of_values_is_refused_before_it_is_parsed() {
    let list = "apiVersion: example.com/v1\nkind: Large\nmetadata: {name: a}\n# {{ repeat 6000000 \",\" }}\n";
    chart(list).analyze().is(Exit::BadInput, &[&format!("app: {BYTES}")]);
}

#[cfg(target_os = "linux")]
#[test]
fn chart_that_fills_the_memory_is_stopped() {
    let growing = "{{ $all := list }}{{ range until 40 }}{{ $all = append $all (repeat 100000000 \"x\") }}{{ end }}";
    chart(growing).analyze().is(
        Exit::BadInput,
        &["app: a tool uses more memory than the limit of 1024 MiB"],
    );
}

#[test]
fn chart_that_depends_on_itself_through_a_link_is_refused() {
    let repository = chart(ROUTE);
    let dependencies = "- {name: app, version: 1.0.0, repository: 'file://again'}\n".repeat(20);
    repository.write(
        "app/Chart.yaml",
        &format!("apiVersion: v2\nname: app\nversion: 1.0.0\ndependencies:\n{dependencies}"),
    );
    std::os::unix::fs::symlink(".", repository.path("app/again")).unwrap();
    repository.analyze().is(Exit::BadInput, &[CYCLE]);
}
