// `relaxed bench codecs` measures the speed, the compression ratio and the error of each codec. The main thread runs
// the command, and worker threads measure.

import ArgumentParser
import Benchmarks
import CommandOptions

struct BenchCodecsCommand: VerbCommand {
    static let verb = Verb.benchCodecs
    static let configuration = described(
        "Time each codec next to memcpy, and measure its errors.",
        more: """
            Examples:
            relaxed bench codecs -b 1M -e 1M --codec 'bf16;sign'
            relaxed bench codecs --input gradient.npz

            Default sizes: those in an --input file; otherwise 4 MiB. \
            Rates are bytes of float32 per second and worker, at the median time. Below the \
            break-even bandwidth, encoding, sending and decoding take less time than sending the vector uncompressed. \
            alpha is |Q(y) - y|^2 / |y|^2, bias^2 is |E Q(y) - y|^2 / |y|^2, and s.e. is the standard error.
            """)

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws { try runBenchmark(of: .codecs) }
}
