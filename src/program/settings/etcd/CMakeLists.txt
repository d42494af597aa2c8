witan_part(SOURCES etcd_config.cc flags.cc urls.cc yaml_file.cc etcd_tls.cc yaml_tree.cc
           HEADERS etcd_config.h flags.h urls.h yaml_file.h etcd_tls.h yaml_tree.h
           TESTS etcd_config_test.cc)
