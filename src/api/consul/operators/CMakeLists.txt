witan_part(SOURCES archive.cc events.cc metrics.cc pool.cc restoration.cc routes.cc self.cc snapshots.cc secrets.cc
                   restore_growth.cc
           HEADERS archive.h endpoints.h pool.h restoration.h restore_growth.h secrets.h
           TESTS archive_test.cc events_test.cc self_test.cc snapshots_test.cc)
