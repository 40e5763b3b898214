// Times this program's codec beside two built-in ones: first alone, and then in a ring of two threads.

import RelaxedSGD

let mine = CodecConfiguration("upper-half") { count in UpperHalf(count: count) }
let builtIn = try ["bf16", "quantize:bits=8"].map { try CodecConfiguration(parsing: $0) }
var request = BenchmarkRequest(codecs: [mine] + builtIn)
request.sizes = [64 << 10, 1 << 20]
print(try request.run())

request.collectives = ["ring-allreduce"]
request.workers = 2
print(try request.run())
