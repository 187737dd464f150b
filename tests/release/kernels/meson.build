foreach name : ['arm64', 'service']
  test('kernel_' + name, find_program(name + '.py'), suite: ['nightly', 'kernels'], timeout: 7200, is_parallel: false,
    env: downloads, depends: common_lib) # without any dependency, meson would build everything
endforeach
