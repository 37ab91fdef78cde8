//! `diff` between two revisions of a tree.

use kubectl_gateway::exit::Exit;

use super::{ROUTE, Repository, SERVICE, wrong_port};

fn shop(route: &str) -> Repository {
    Repository::with_gateway(&[
        ("shop/kustomization.yaml", "resources: [route.yaml, service.yaml]\n"),
        ("shop/route.yaml", route),
        ("shop/service.yaml", SERVICE),
    ])
}

#[expect(clippy::unwrap_used, reason = "a missing Git fails the test")]
fn committed(route: &str) -> Repository {
    let repository = shop(route);
    for command in [
        "init -q",
        "add .",
        "-c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm first",
    ] {
        let status = std::process::Command::new("git")
            .current_dir(repository.path(""))
            .args(command.split(' '))
            .status();
        assert!(status.unwrap().success(), "git {command}");
    }
    repository
}

#[test]
fn diff_against_a_git_revision_names_the_requests_that_break() {
    let repository = committed(ROUTE);
    repository
        .run("diff TREE --against HEAD")
        .is(Exit::Success, &[])
        .lacks("shop.example.com");
    repository.write("shop/route.yaml", &wrong_port());
    repository
        .run("diff TREE --against HEAD")
        .is(Exit::Problem, &["shop.example.com", "500", "shop/route.yaml:12"]);
}

#[test]
fn removed_route_changes_its_requests_to_404() {
    let repository = committed(ROUTE);
    repository.write("shop/kustomization.yaml", "resources: [service.yaml]\n");
    repository
        .run("diff TREE --against HEAD")
        .is(Exit::Problem, &["shop.example.com", "404"]);
}

#[test]
fn revision_whose_file_git_lacks_is_undetermined() {
    let repository = committed(ROUTE);
    let found = std::process::Command::new("git")
        .current_dir(repository.path(""))
        .args(["rev-parse", "HEAD:shop/route.yaml"])
        .output();
    let id = String::from_utf8(found.unwrap().stdout).unwrap();
    let (folder, name) = id.trim().split_at(2);
    std::fs::remove_file(repository.path(&format!(".git/objects/{folder}/{name}"))).unwrap();

    repository.write("shop/kustomization.yaml", "resources: [service.yaml]\n");
    std::fs::remove_file(repository.path("shop/route.yaml")).unwrap();
    repository
        .run("diff TREE --against HEAD")
        .is(Exit::Undetermined, &["Git lacks its version of shop/route.yaml"])
        .lacks("nothing would change");
}

#[test]
fn error_that_the_other_directory_has_too_is_not_new() {
    let old = shop(&wrong_port());
    let new = shop(&wrong_port());
    let command = format!("diff TREE --against {}", old.0.path().display());
    new.run(&command).is(Exit::Success, &[]);
    new.write("shop/route.yaml", ROUTE);
    new.run(&command).is(Exit::Success, &["fixed"]);
}

#[test]
fn unknown_revision_is_refused() {
    committed(ROUTE).run("diff TREE --against no-such-branch").is(
        Exit::BadInput,
        &["no-such-branch is no file, directory or Git revision"],
    );
}
