// `bench-rates` measures rates of convergence on problems with known noise. It runs on the main
// thread.

import ArgumentParser
import BenchSupport

@main struct Rates: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "bench-rates", abstract: "Rates of convergence on problems with known noise.",
        subcommands: [Bounds.self])
}
