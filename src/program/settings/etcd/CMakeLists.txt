witan_part(SOURCES etcd_config.cc flags.cc urls.cc yaml_file.cc
           HEADERS etcd_config.h flags.h urls.h yaml_file.h
           TESTS etcd_config_test.cc)
