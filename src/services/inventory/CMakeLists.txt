witan_module(
  NAME services/inventory
  SOURCES key_forms.cc recipe_state.cc
  HEADERS key_forms.h recipe_keys.h recipe_state.h
  TESTS recipe_state_test.cc
  DEPS foundation/base foundation/wire
  LIBS absl::flat_hash_map)
