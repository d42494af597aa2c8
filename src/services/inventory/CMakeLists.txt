witan_module(
  NAME services/inventory
  SOURCES key_forms.cc recipe_state.cc cluster_facts.cc due_tasks.cc placement_state.cc queue_progress.cc
          queue_state.cc reading.cc
  HEADERS key_forms.h recipe_keys.h recipe_state.h cluster_facts.h due_tasks.h queue_progress.h reading.h
  TESTS recipe_state_test.cc queue_progress_test.cc
  DEPS foundation/base foundation/wire core/store
  LIBS absl::btree absl::flat_hash_map absl::flat_hash_set)
