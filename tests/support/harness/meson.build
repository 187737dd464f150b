# Real nodes, clusters and clients for the tests in C.
integration_lib = static_library('integration',
  'certificates.c',
  'chaos.c',
  'client.c',
  'clients.c',
  'cluster.c',
  'disk.c',
  'fill.c',
  'limit_check.c',
  'load.c',
  'network.c',
  'node.c',
  'raw.c',
  'records.c',
  'session.c',
  'status.c',
  'terminal.c',
  'usage.c',
  'wall_clock.c',
  dependencies: [tests_dep, check, cjson, curl, threads], c_args: ['-Wno-conversion'],
  implicit_include_directories: false)
# Preloaded into the daemons by wall_clock.c.
binaries += shared_module('wall_clock_preload', 'wall_clock_preload.c', name_prefix: '',
  implicit_include_directories: false)

# Preloaded into the daemons by system/clients/renewals.py and system/operation/request_log.py.
binaries += shared_module('slow_sync_preload', 'slow_sync_preload.c', name_prefix: '',
  implicit_include_directories: false)

# Preloaded into the commands by system/clients/progress.py.
binaries += shared_module('coarse_clock_preload', 'coarse_clock_preload.c', name_prefix: '',
  implicit_include_directories: false)

# Preloaded into the daemons by etcd_compat/differential/run.py.
binaries += shared_module('cold_store_preload', link_whole: cold_store, name_prefix: '', implicit_include_directories: false)

# Preloaded into the daemons by system/clients/test_copies.c.
binaries += shared_module('copies_preload', 'copies_preload.c', name_prefix: '',
  c_args: ['-fno-builtin', '-U_FORTIFY_SOURCE'], implicit_include_directories: false)

# Takes the place of httpd in test_doctor.
refusing_httpd = meson.current_source_dir() / 'refusing_httpd.py'
