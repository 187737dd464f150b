#!/usr/bin/python3
"""Makes the picture of the console for the README, from a real cluster.

usage: CONURE_BIN=build tests/console/picture.py [FILE.png]
"""

import os
import sys

from browser import Browser
from page_test import make_cluster

FILE = os.path.join(os.path.dirname(__file__), "../../httpd/console/picture.png")
CONFIGURATION = """\
# Shop, production
currency: EUR
checkout:
  timeout: {timeout}s
  retries: 3
features:
  - search
  - {feature}
"""


def fill(node):
    for name in ["billing", "mail", "search", "shop"]:
        node.put(f"config/{name}.yaml", CONFIGURATION.format(timeout=30, feature="reviews"))
    node.put("config/shop.yaml", CONFIGURATION.format(timeout=10, feature="wishlist"))
    for number in range(1, 13):
        node.put(f"services/web-{number}", f"10.0.0.{number}:8080")
        node.put(f"sessions/{number * 7919}", f"user-{number}")


def main():
    with make_cluster(3, "--follower-mode", "forward") as cluster, Browser(1280, 800) as browser:
        fill(cluster.nodes[0])
        browser.open(cluster.nodes[0].url + "/#/keys/config/shop.yaml")
        browser.click("summary", "Earlier versions")
        browser.find("section.panel", "From ")  # the difference of the last two versions
        browser.save_picture(sys.argv[1] if len(sys.argv) > 1 else FILE)


if __name__ == "__main__":
    main()
