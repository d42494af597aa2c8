witan_part(SOURCES application.cc messaging_client.cc TESTS messaging_test.cc DEPS recipes/messaging)
