// `bench-staleness DATA` measures how accurate the default method for staleness is, and what
// recording costs. It runs on the main thread.

import ArgumentParser
import BenchSupport
import Datasets
import Platform

@main struct StalenessBench: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "bench-staleness",
        abstract: "Test how accurately the staleness of hogwild is measured, and what recording it costs.",
        discussion: """
            Tests both unless --accuracy or --cost is given. The rows of each data set are repeated in memory, so that \
            epochs are long.
            """)

    @Argument(help: "LIBSVM files to train on, before the bundled data on flights.") var data: [String] = []
    @Flag(help: "Stamp every update, and compare the true mean staleness with what the default method reports.")
    var accuracy = false
    @Flag(help: "Compare updates per second with and without recording.") var cost = false
    @Option(help: .init("Worker counts for --accuracy, separated by commas.", valueName: "list")) var workers = "2"
    @Option(help: .init("Numbers of busy loops that compete with the workers, for --accuracy.", valueName: "list"))
    var loops = "0,1,2,4"
    @Option(help: "Number of runs for each number of busy loops, for --accuracy.") var runs = 20
    @Option(help: "Number of pairs of runs, for --cost.") var pairs = 40
    @Option(help: "Minimum number of rows per epoch.") var rows = 2_000_000
    @Option(help: "Number of epochs per run, for --accuracy.") var epochs = 2

    func run() throws {
        try requirePositive(["--runs": runs, "--pairs": pairs, "--epochs": epochs])
        let topology = try Topology.ofThisMachine()
        let team = try WorkerTeam(placement: Placement(.physicalFirst, workers: 2, on: topology))
        let both = accuracy == cost
        let sets = try (data + [BundledData.flightsLateTrain()]).map {
            let read = try LIBSVMReader(team: team).read($0).dataset.binary()
            return try read.repeated(toRows: rows)
        }
        if accuracy || both {
            let counts = try numbers(workers, from: 2, "--workers")
            let bench = Accuracy(loops: try numbers(loops, from: 0, "--loops"), runs: runs, epochs: epochs)
            try bench.run(sets, workers: counts, topology)
        }
        if cost || both {
            for set in sets { try RecordingCost(pairs: pairs).run(set, team) }
        }
    }

    private func numbers(_ list: String, from least: Int, _ option: String) throws -> [Int] {
        try list.split(separator: ",").map {
            guard let number = Int($0), number >= least else {
                throw ValidationError(
                    "\(option): found \($0), expected whole numbers from \(least), separated by commas")
            }
            return number
        }
    }
}

extension SparseDataset {
    /// The rows, repeated until there are at least `least` of them.
    func repeated(toRows least: Int) throws -> SparseDataset {
        let once: [(label: Float, features: [(UInt32, Float)])] = withExtendedLifetime(self) {
            (0..<rowCount).map { row in
                let range = unsafe rows.rowOffsets[row]..<rows.rowOffsets[row + 1]
                return unsafe (rows.labels[row], range.map { unsafe (rows.indices[$0], rows.values[$0]) })
            }
        }
        let times = (least + rowCount - 1) / rowCount
        return try SparseDataset(
            name: name, featureCount: featureCount, rows: Array(repeatElement(once, count: max(1, times)).joined()))
    }
}
