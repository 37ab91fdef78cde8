"""Tests of the scorer, the importer's checks and known.yaml. They need no golden cases and no plugin."""

import contextlib
import copy
import io
import json
import tempfile
import unittest
from pathlib import Path

from golden import scoring
from golden.cases import Output, compare
from golden.documents import Object, write
from golden.importing import checkout
from golden.importing.externals import full_image_url
from golden.known import KNOWN, judge, read_excuses

EXCUSES = read_excuses(KNOWN)
POLICY = "securitypolicy/default/policy-for-gateway-1"
ROUTER = {"name": "envoy.filters.http.router"}
EXT_AUTHZ: Object = {
    "name": f"envoy.filters.http.ext_authz/{POLICY}",
    "typedConfig": {"@type": "v3.ExtAuthz", "grpcService": {"envoyGrpc": {"clusterName": "auth"}}},
}
HEADER_REMOVAL = {
    "name": f"envoy.filters.http.ext_authz.client_headers.remove/{POLICY}",
    "disabled": True,
    "typedConfig": {"@type": "v3.HeaderMutation", "mutations": {"requestMutations": [{"remove": "header1"}]}},
}
JWT: Object = {
    "name": "envoy.filters.http.jwt_authn",
    "typedConfig": {"@type": "v3.JwtAuthentication", "providers": {"example": {"issuer": "https://example.com"}}},
}


def resources(http_filters: list[Object]) -> Object:
    chain = {"filters": [{"typedConfig": {"httpFilters": http_filters}}]}
    return {"listeners": [{"name": "web", "defaultFilterChain": chain}]}


def unexcused(case: str, want: list[Object], got: list[Object]) -> list[str]:
    """What known.yaml leaves of the differences between two lists of HTTP filters, without the listener's path."""
    output = Output(0, json.dumps({"xds": resources(got)}), "")
    verdict = judge(EXCUSES, f"xds/{case}", compare("xds", resources(want), output))
    return [line.partition(".httpFilters")[2] for line in verdict.unexcused]


def changed(http_filter: Object, **fields: object) -> Object:
    result = copy.deepcopy(http_filter)
    result["typedConfig"].update(fields)
    return result


class HttpFilters(unittest.TestCase):
    def assert_reported(self, lines: list[str], *beginnings: str) -> None:
        self.assertEqual(len(lines), len(beginnings), lines)
        for line, beginning in zip(lines, beginnings, strict=True):
            self.assertTrue(line.startswith(beginning), line)

    def test_header_removal_before_its_authorization_filter_is_excused(self) -> None:
        self.assertEqual(unexcused("ext-auth", [EXT_AUTHZ, ROUTER], [HEADER_REMOVAL, EXT_AUTHZ, ROUTER]), [])

    def test_header_removal_after_its_authorization_filter_is_not_excused(self) -> None:
        lines = unexcused("ext-auth", [EXT_AUTHZ, ROUTER], [EXT_AUTHZ, HEADER_REMOVAL, ROUTER])
        self.assert_reported(lines, f"[{HEADER_REMOVAL['name']}]: not wanted before envoy.filters.http.router")

    def test_authorization_that_fails_open_is_not_excused(self) -> None:
        got = [HEADER_REMOVAL, changed(EXT_AUTHZ, failureModeAllow=True), ROUTER]
        lines = unexcused("ext-auth", [EXT_AUTHZ, ROUTER], got)
        self.assert_reported(lines, f"[{EXT_AUTHZ['name']}].typedConfig.failureModeAllow: not wanted, got true")

    def test_authorization_without_its_service_is_not_excused(self) -> None:
        got = [HEADER_REMOVAL, changed(EXT_AUTHZ, grpcService=None), ROUTER]
        lines = unexcused("ext-auth", [EXT_AUTHZ, ROUTER], got)
        self.assert_reported(lines, f"[{EXT_AUTHZ['name']}].typedConfig.grpcService: missing")

    def test_replaced_authorization_filter_is_not_excused(self) -> None:
        lines = unexcused("ext-auth", [EXT_AUTHZ, ROUTER], [{"name": "other"}, ROUTER])
        self.assert_reported(lines, f"[{EXT_AUTHZ['name']}]: missing", "[other]: not wanted")

    def test_authorization_filter_of_another_type_is_not_excused(self) -> None:
        got = [changed(EXT_AUTHZ, **{"@type": "v3.Cors"}), ROUTER]
        lines = unexcused("ext-auth", [EXT_AUTHZ, ROUTER], got)
        self.assert_reported(lines, f"[{EXT_AUTHZ['name']}].typedConfig.@type: want")

    def test_missing_jwt_providers_are_not_excused(self) -> None:
        lines = unexcused("jwt-multi-route-multi-provider", [JWT, ROUTER], [changed(JWT, providers=None), ROUTER])
        self.assert_reported(lines, "[envoy.filters.http.jwt_authn].typedConfig.providers: missing")

    def test_filters_in_another_order_are_one_difference(self) -> None:
        lines = unexcused("ext-auth", [EXT_AUTHZ, JWT, ROUTER], [JWT, EXT_AUTHZ, ROUTER])
        self.assert_reported(lines, ": want the order")

    def test_repeated_filter_is_a_difference(self) -> None:
        lines = unexcused("ext-auth", [JWT, ROUTER], [JWT, JWT, ROUTER])
        self.assert_reported(lines, "[envoy.filters.http.jwt_authn#2]: not wanted")


class InTemporaryFolder(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)


class Scoring(InTemporaryFolder):
    """One case wants a cluster of type EDS, and the program prints one of type STATIC."""

    TYPE = r'^clusters a\.type: want "EDS", got "STATIC"$'

    def errors(self, patterns: list[str], *flags: str, **fields: str) -> list[str]:
        write(self.folder / "xds/one/want.yaml", {"clusters": [{"name": "a", "type": "EDS"}]})
        known = self.folder / "known.yaml"
        write(known, [{"why": "reason", "cases": "^xds/", "differences": patterns, **fields}])
        program = self.folder / "program"
        program.write_text("""#!/bin/sh\necho '{"xds": {"clusters": [{"name": "a", "type": "STATIC"}]}}'\n""")
        program.chmod(0o755)
        errors = io.StringIO()
        with contextlib.redirect_stdout(io.StringIO()), contextlib.redirect_stderr(errors):
            exit_code = scoring.main([str(self.folder), "--bin", str(program), "--known", str(known), *flags])
        self.assertEqual(exit_code, 1 if errors.getvalue() else 0)
        return errors.getvalue().splitlines()

    def test_listed_difference_passes(self) -> None:
        self.assertEqual(self.errors([self.TYPE], "--set=corpus"), [])

    def test_difference_that_is_listed_for_another_case_fails(self) -> None:
        errors = self.errors([self.TYPE], cases="^xds/two$")
        self.assertEqual(errors, ["error: 1 of 1 cases have differences that known.yaml does not list"])

    def test_unused_pattern_fails_in_each_set(self) -> None:
        for case_set in ("corpus", "source"):
            errors = self.errors([self.TYPE, "never"], f"--set={case_set}")
            self.assertEqual(errors, [f"error: a pattern of `reason` excuses nothing in `{case_set}`: never"])

    def test_unused_pattern_with_needed_in_fails_only_in_that_set(self) -> None:
        self.assertEqual(self.errors([self.TYPE, "never"], "--set=source", needed_in="corpus"), [])
        self.assertEqual(len(self.errors([self.TYPE, "never"], "--set=corpus", needed_in="corpus")), 1)

    def test_unused_pattern_passes_with_only(self) -> None:
        self.assertEqual(self.errors([self.TYPE, "never"], "--set=corpus", "--only=one"), [])

    def test_only_that_matches_no_case_fails(self) -> None:
        self.assertEqual(self.errors([self.TYPE], "--only=two"), ["error: no case matches --only"])

    def test_unknown_set_in_needed_in_fails(self) -> None:
        self.assertIn("entry 1: `needed_in` must be", self.errors([self.TYPE], needed_in="nowhere")[0])

    def test_pattern_that_excuses_empty_output_fails(self) -> None:
        errors = self.errors(["^clusters"])
        self.assertEqual(errors, ["error: known.yaml excuses the output {}; narrow its entries for xds/one"])


class Importing(InTemporaryFolder):
    def error(self) -> str:
        errors = io.StringIO()
        with contextlib.redirect_stderr(errors):
            self.assertEqual(checkout.main([str(self.folder), str(self.folder / "out")]), 1)
        self.assertFalse((self.folder / "out").exists())
        return errors.getvalue()

    def test_folder_without_version_is_rejected(self) -> None:
        self.assertIn("is not a checkout of Envoy Gateway", self.error())

    def test_other_version_is_rejected(self) -> None:
        (self.folder / "VERSION").write_text("v1.8.3\n")
        self.assertIn("says 'v1.8.3', but the cases need Envoy Gateway v1.9.0", self.error())

    def test_checkout_without_test_data_is_rejected(self) -> None:
        (self.folder / "VERSION").write_text("v1.9.0\n")
        self.assertIn("internal/gatewayapi/testdata has no YAML files", self.error())

    def test_image_without_tag_or_digest_gets_the_default_tag(self) -> None:
        self.assertEqual(full_image_url("example.com:8080/module"), "oci://example.com:8080/module:latest")
        self.assertEqual(full_image_url("oci://example.com/module:v1"), "oci://example.com/module:v1")
        self.assertEqual(full_image_url("example.com/module@sha256:12"), "oci://example.com/module@sha256:12")


if __name__ == "__main__":
    unittest.main()
