etcd_codec_lib = static_library('etcd_codec',
  'arena.c',
  'codec.c',
  'fields.c',
  'gaps.c',
  'json.c',
  'messages.c',
  'protobuf.c',
  dependencies: common_dep, implicit_include_directories: false)
etcd_codec_dep = declare_dependency(link_with: etcd_codec_lib, dependencies: common_dep)
