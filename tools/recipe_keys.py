"""Writes the constants of recipe_keys.h as JSON, which the pages of the console import."""

import json
import re

from project import ROOT

HEADER = ROOT / "src/services/inventory/recipe_keys.h"
COPY = HEADER.with_suffix(".json")


def current_text() -> str:
    """Has an object for each namespace, in which the constant kSharedMutex is the field sharedMutex."""
    recipes = {}
    for recipe, body in re.findall(r"^namespace (\w+) \{(.*?)^\}", HEADER.read_text(), re.MULTILINE | re.DOTALL):
        constants = re.findall(r' k([A-Z])(\w*) = "(.*?)";', body)
        recipes[recipe] = {initial.lower() + rest: key for initial, rest, key in constants}
    return json.dumps(recipes, indent=2) + "\n"


if __name__ == "__main__":
    COPY.write_text(current_text())
