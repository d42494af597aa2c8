# The installed files (docs/operate/install.md). `cmake --install` installs the components server and client. The components
# deb_* are the contents of the Debian packages.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

set(here "${CMAKE_CURRENT_BINARY_DIR}")
set(share "${CMAKE_INSTALL_DATADIR}")

foreach(shell bash fish zsh)
  add_custom_command(OUTPUT witan.${shell} COMMAND witan completion ${shell} > witan.${shell} DEPENDS witan)
endforeach()
add_custom_command(OUTPUT man1/witan.1 DEPENDS witan man_pages.py
                   COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/man_pages.py" $<TARGET_FILE:witan> ${PROJECT_VERSION} man1)
add_custom_target(witan_installable ALL DEPENDS witan.bash witan.fish witan.zsh man1/witan.1 witan_shared)

file(RELATIVE_PATH program "${CMAKE_INSTALL_FULL_LIBEXECDIR}/witan" "${CMAKE_INSTALL_FULL_BINDIR}/witan")
file(MAKE_DIRECTORY "${here}/links")
file(CREATE_LINK "${program}" "${here}/links/consul" SYMBOLIC)
file(CREATE_LINK "${program}" "${here}/links/etcd" SYMBOLIC)
file(CREATE_LINK "${program}" "${here}/links/witan" SYMBOLIC) # zkServer.sh runs the program in its own folder

write_basic_package_version_file(witanConfigVersion.cmake COMPATIBILITY SameMajorVersion)
file(RELATIVE_PATH headers_from_pc "${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig" "${CMAKE_INSTALL_FULL_INCLUDEDIR}")
configure_file(witan.pc.in witan.pc @ONLY)

# Further arguments of these two functions are passed to install().
function(witan_install_program COMPONENT ZSH_FOLDER)
  set(part COMPONENT ${COMPONENT} ${ARGN})
  install(TARGETS witan ${part})
  install(FILES "${here}/witan.bash" DESTINATION "${share}/bash-completion/completions" RENAME witan ${part})
  install(FILES "${here}/witan.fish" DESTINATION "${share}/fish/vendor_completions.d" ${part})
  install(FILES "${here}/witan.zsh" DESTINATION "${share}/zsh/${ZSH_FOLDER}" RENAME _witan ${part})
  install(DIRECTORY "${here}/man1" DESTINATION "${CMAKE_INSTALL_MANDIR}" ${part})
  # These programs are outside PATH, so that they do not hide an installed Consul, etcd or ZooKeeper.
  install(PROGRAMS "${here}/links/consul" "${here}/links/etcd" "${here}/links/witan"
                   "${PROJECT_SOURCE_DIR}/src/program/main/zkServer.sh"
          DESTINATION "${CMAKE_INSTALL_LIBEXECDIR}/witan" ${part})
endfunction()

function(witan_install_library RUNTIME_PART HEADERS_PART)
  set(part COMPONENT ${HEADERS_PART} ${ARGN})
  set(package "${CMAKE_INSTALL_LIBDIR}/cmake/witan")
  install(TARGETS witan_shared EXPORT ${HEADERS_PART}
          LIBRARY COMPONENT ${RUNTIME_PART} NAMELINK_COMPONENT ${HEADERS_PART} ${ARGN}
          INCLUDES DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}")
  install(DIRECTORY "${PROJECT_SOURCE_DIR}/include/witan" DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}" ${part})
  install(FILES "${PROJECT_SOURCE_DIR}/src/recipes/messaging/messaging.proto" DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}/witan" ${part})
  install(EXPORT ${HEADERS_PART} NAMESPACE witan:: FILE witanConfig.cmake DESTINATION "${package}" ${part})
  install(FILES "${here}/witanConfigVersion.cmake" DESTINATION "${package}" ${part})
  install(FILES "${here}/witan.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" ${part})
endfunction()

witan_install_program(server site-functions)
witan_install_library(client client)

witan_install_program(deb_server vendor-completions EXCLUDE_FROM_ALL)
witan_install_library(deb_library deb_headers EXCLUDE_FROM_ALL)
set(part COMPONENT deb_server EXCLUDE_FROM_ALL)
install(FILES witan.toml agent.toml DESTINATION "${share}/witan" ${part}) # debian/postinst copies them to /etc/witan
install(FILES example.hcl DESTINATION /etc/witan/agent.d ${part})
install(FILES witan.service witan-agent.service witan-archive.service DESTINATION lib/systemd/system ${part})
install(FILES ../README.md ../CHANGELOG.md ../CONTRIBUTING.md ../ARCHITECTURE.md ../STYLE.md ../SECURITY.md
        DESTINATION "${CMAKE_INSTALL_DOCDIR}" ${part})
install(DIRECTORY "${PROJECT_SOURCE_DIR}/deploy/monitoring" DESTINATION "${share}/witan" ${part})
foreach(library node-chart.js node-diff node-react) # the console contains their code
  install(FILES /usr/share/doc/${library}/copyright DESTINATION "${CMAKE_INSTALL_DOCDIR}" RENAME copyright.${library}
          OPTIONAL ${part})
endforeach()
install(DIRECTORY "${PROJECT_SOURCE_DIR}/docs" DESTINATION "${CMAKE_INSTALL_DOCDIR}" ${part})

set(CPACK_GENERATOR DEB)
set(CPACK_PROJECT_CONFIG_FILE "${CMAKE_CURRENT_SOURCE_DIR}/debian/cpack.cmake")
get_target_property(CPACK_WITAN_SOVERSION witan_shared SOVERSION)
set(CPACK_WITAN_SYSTEM_LIBRARIES "/usr/lib/${CMAKE_LIBRARY_ARCHITECTURE}")
include(CPack)
