//! `diff` between two revisions of a tree.

use gateway_plugin_input::exit::Exit;
use gateway_tree::revision::Checkout;

use super::{ROUTE, Repository, SERVICE, wrong_port};

fn shop(route: &str) -> Repository {
    Repository::with_gateway(&[
        ("shop/kustomization.yaml", "resources: [route.yaml, service.yaml]\n"),
        ("shop/route.yaml", route),
        ("shop/service.yaml", SERVICE),
    ])
}

fn git(repository: &Repository, command: &str) {
    let settings =
        "-c user.name=test -c user.email=test@example.com -c commit.gpgsign=false -c protocol.file.allow=always";
    let status = std::process::Command::new("git")
        .current_dir(repository.path(""))
        .args(settings.split(' '))
        .args(command.split(' '))
        .status();
    assert!(status.unwrap().success(), "git {command}");
}

fn commit(repository: &Repository) {
    for command in ["init -q", "add .", "commit -qm change"] {
        git(repository, command);
    }
}

fn committed(route: &str) -> Repository {
    let repository = shop(route);
    commit(&repository);
    repository
}

/// A clone of `origin` that lacks what `filter` names of earlier revisions.
fn partial_clone(origin: &Repository, filter: &str) -> Repository {
    git(origin, "config uploadpack.allowFilter true");
    let clone = Repository::with(&[]);
    git(
        &clone,
        &format!("clone -q --filter={filter} file://{} .", origin.path("").display()),
    );
    clone
}

#[test]
fn partial_clone_is_undetermined_only_if_it_lacks_a_file_that_may_have_objects() {
    let origin = shop(ROUTE);
    for text in ["a: 1\n", "a: 2\n"] {
        origin.write("README.md", text);
        origin.write(".github/workflows/check.yaml", text);
        commit(&origin);
    }
    let diff = "diff TREE --against HEAD~";
    partial_clone(&origin, "blob:none")
        .run(diff)
        .is(Exit::Success, &["nothing would change"]);

    origin.write("shop/route.yaml", &ROUTE.replace("shop.example", "store.example"));
    commit(&origin);
    partial_clone(&origin, "blob:none")
        .run(diff)
        .is(
            Exit::Undetermined,
            &["not compared: shop/route.yaml, which may", "Git lacks"],
        )
        .lacks("nothing would change");
    partial_clone(&origin, "tree:0")
        .run(diff)
        .is(Exit::Undetermined, &["Git lacks its directories"]);
}

#[test]
fn submodule_is_compared_if_it_is_checked_out_and_is_listed_otherwise() {
    let application = Repository::with(&[("route.yaml", ROUTE), ("service.yaml", SERVICE)]);
    commit(&application);
    let repository = Repository::with_gateway(&[]);
    commit(&repository);
    git(
        &repository,
        &format!("submodule -q add {} shop", application.path("").display()),
    );
    commit(&repository);

    let diff = "diff TREE --against HEAD";
    repository
        .run(diff)
        .is(Exit::Success, &["1 of 1 Route checked", "nothing would change"]);
    repository.write("shop/route.yaml", &wrong_port());
    repository.run(diff).is(Exit::Problem, &["80 → 81"]);

    git(&repository, "submodule -q deinit --force shop");
    repository
        .run(diff)
        .is(Exit::Success, &["shop: a Git submodule that isn't checked out"]);
    repository
        .run("diff TREE --against HEAD~")
        .is(Exit::Undetermined, &["not compared: shop"]);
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
        .is(
            Exit::Undetermined,
            &["not compared: shop/route.yaml, which may", "Git lacks"],
        )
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

#[test]
fn staged_deletion_of_a_service_is_an_error_beside_many_others_and_one_that_is_no_text() {
    let repository = Repository::with_gateway(&[("route.yaml", ROUTE), ("old/service.yaml", SERVICE)]);
    std::fs::write(repository.path("old/binary.yaml"), b"a: \xff\n").unwrap();
    for number in 0..101 {
        repository.write(&format!("old/file-{number}.yaml"), "a: 1\n");
    }
    commit(&repository);
    git(&repository, "rm -qr old");
    repository.analyze().is(
        Exit::Problem,
        &["error EGX-2201", "not checked: the staged deletion of old/binary.yaml"],
    );
}

#[test]
fn large_manifest_of_a_revision_is_written_whole_and_another_large_file_as_empty() {
    let repository = Repository::with(&[]);
    // One byte above the limit for other files.
    let size = (16 << 20) + 1;
    for name in ["all.yaml", "video.mp4"] {
        let file = std::fs::File::create(repository.path(name)).unwrap();
        file.set_len(size).unwrap();
    }
    commit(&repository);

    let checkout = Checkout::create(repository.0.path(), "HEAD").unwrap().unwrap();
    let size_of_file = |name: &str| checkout.root().join(name).metadata().unwrap().len();
    assert_eq!(size_of_file("all.yaml"), size);
    assert_eq!(size_of_file("video.mp4"), 0);
}
