# conure-admin links it, too.
formation_lib = static_library('formation',
  'answer.c',
  'census.c',
  'formation.c',
  dependencies: [proto_dep, cjson], implicit_include_directories: false)
formation_dep = declare_dependency(link_with: formation_lib, dependencies: [proto_dep, cjson])
