# What scripts/run and scripts/test need, for Linux without root or with packages that are too old.
# scripts/setup creates this environment in build/conda.
channels:
  - conda-forge
  - nodefaults
dependencies:
  # Tools
  - gxx>=16
  - conda-gcc-specs # lets programs find the environment's libraries without activation
  - binutils
  - cmake>=4.4
  - ninja
  - pkg-config
  - ccache
  # Libraries
  - asio
  - expat
  - leveldb
  - libabseil
  - libboost-headers
  - libdeflate
  - libnghttp2
  - libprotobuf>=3.21
  - msgpack-cxx
  - nettle
  - openssl>=3
  - rapidjson>1.1.0
  - re2
  - yaml
  - zlib
  # Web interface
  - esbuild>=0.17
  - gzip
  - nodejs>=26 # its npm installs Preact
  # Tests
  - catch2
  - cpp-httplib
  - python>=3.15
