// `relaxed bench collectives` measures AllReduce and other collectives over a sweep of sizes, as nccl-tests does. The
// main thread runs the command, and the workers' threads measure.

import ArgumentParser
import Benchmarks
import CommandOptions
import Reporting

struct BenchCollectivesCommand: VerbCommand {
    static let verb = Verb.benchCollectives
    static let configuration = described(
        "Time AllReduce and other collectives between real threads or on the modelled network.",
        more: """
            Examples:
            relaxed bench collectives --workers 2 -b 4K -e 16M
            relaxed bench collectives --input gradient.npz --workers 64 --clock virtual

            algbw is size / median time. busbw is the bus bandwidth of nccl-tests, the least that each worker must move \
            per second: algbw * 2 (N - 1) / N for AllReduce. --algorithm takes \(SweptCollective.allCases.map(\.name).listed("or")). Default: the \
            first eight; with --clock mpi, ring-allreduce and mpi-allreduce; with --codec, all that may be \
            the fastest. \
            gossip alone compares all graphs, and takes the settings of dsgd, as in gossip:topology=torus. \
            With density, as in ring-allreduce:density=0.001, an AllReduce sums lists of nonzeros. \
            With --input and several values of --bandwidth, it names the best codec for your gradient on each network.
            """)

    /// The files after the first, as a shell expands `--input w/*.npz`.
    @Argument(help: .private) var furtherInputs: [String] = []

    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws { try runBenchmark(of: .collectives, furtherInputs: furtherInputs) }
}
