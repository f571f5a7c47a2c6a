"""The list of HTTP routes is current, and no route can be left out of it."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tools"))

from config_reference import read
from route_reference import DESCRIPTIONS, RIGHTS, check_complete, described_routes, render, served_routes


class RouteReference(unittest.TestCase):
    def test_is_current(self):
        self.assertEqual(read("docs/reference/http-routes.md"), render(read(DESCRIPTIONS), read(RIGHTS)),
                         "run tools/gen_reference.py")

    def test_a_new_route_or_method_needs_a_description(self):
        for added in ({"/v1/new": ["GET"]}, {"/v1/kv/new/": []}, {"/v1/txn": ["GET", "PUT"]}):
            with self.subTest(added), self.assertRaisesRegex(ValueError, "must describe"):
                check_complete(described_routes(read(DESCRIPTIONS)), served_routes() | added)

    def test_a_description_needs_a_route(self):
        with self.assertRaisesRegex(ValueError, "daemon lacks"):
            render(read(DESCRIPTIONS) + "GET /v1/gone | Nothing.\n", read(RIGHTS))

    def test_a_permission_is_not_taken_from_a_similar_route(self):
        with self.assertRaisesRegex(ValueError, "no request for GET /v1/acl/token/:id"):
            render(read(DESCRIPTIONS), read(RIGHTS).replace("GET /v1/acl/token/$TOKEN", "#"))
