import recipe_keys


def test_console_has_the_keys_of_the_recipes():
    assert recipe_keys.COPY.read_text() == recipe_keys.current_text(), "run python3 tools/recipe_keys.py"
