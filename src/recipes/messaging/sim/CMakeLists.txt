witan_part(SOURCES messaging_client.cc TESTS messaging_test.cc DEPS recipes/messaging)
