// `bench-collectives` compares AllReduce of two threads with a C program, in turns. It also measures
// virtual time with many workers, and the cost of waiting. The main thread starts the workers.

import ArgumentParser
import BenchSupport
import Collectives
import Foundation
import Messaging
import Platform
import Reporting
import SwitchModel

@main struct CollectivesBench: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "bench-collectives",
        abstract: "Compare AllReduce of two threads with a C program, and measure virtual time and waiting.",
        discussion: """
            Our code and the C program run in turns. AllReduce is timed in batches of about a millisecond. Its \
            figures are medians over the batches, and its ratio is the median of the ratios of neighbouring batches.
            """)

    @Option(help: "Number of measured rounds.") var rounds = 5
    @Option(help: "Size of the largest vector in bytes.") var largest = 64 << 20
    @Option(help: "Scratch folder for the C program.") var scratch = NSTemporaryDirectory() + "relaxed-yardsticks"

    func run() throws {
        try requirePositive(["--rounds": rounds])
        guard largest >= 4 else { throw InputError(at: "--largest", found: "\(largest)", expected: "at least 4") }
        var verdicts = try collectives()
        verdicts += try GossipExchange(largest: largest, rounds: rounds).verdicts()
        verdicts += try virtualTime()
        verdicts += try WaitingShare(seconds: 0.4).verdicts()
        for verdict in verdicts { print(verdict) }
    }

    /// The sizes in bytes at which the C program measures.
    private var sizes: [Int] {
        Array(sequence(first: 4) { $0 * ($0 < 4_096 ? 8 : 4) }.prefix { $0 <= largest })
    }

    private func collectives() throws -> [Verdict] {
        guard let yardstick = try YardstickAllReduces(scratch: scratch) else { return [] }
        let placement = try Placement(.physicalFirst, workers: 2, on: .ofThisMachine())
        let timed = TimedAllReduces(
            yardstick: yardstick, algorithms: [.direct, .ring], sizes: sizes, pairs: 41 * rounds, batchSeconds: 1e-3)
        func median(_ values: [Double]) -> Double { values.sorted()[values.count / 2] }
        return try timed.run(placement: placement).map { figures in
            Verdict(
                "\(figures.algorithm.rawValue), \(Quantity.bytes(figures.bytes))", figure: 1e6 * median(figures.ours),
                reference: 1e6 * median(figures.theirs), unit: "us",
                ratio: median(zip(figures.ours, figures.theirs).map(/)),
                .atMost(figures.algorithm == .direct ? 1.15 : 1.05))
        }
    }

    /// Runs workers in virtual time. Measures the real time that this takes, and checks that two runs give exactly the
    /// same times.
    private func virtualTime() throws -> [Verdict] {
        let cost = try NetworkCost(latencySeconds: 50e-6, secondsPerMegabyte: 8e-4)
        func measure(
            _ what: String, workers: Int, _ program: @Sendable (Communicator, FloatVector) throws -> Void
        ) throws -> Verdict {
            var times: [[Double]] = []
            var seconds = 0.0
            for _ in 0..<2 {
                let start = monotonicNanoseconds()
                let fabric = try Fabric(
                    count: workers, clock: .virtual(cost), straggler: .lognormal(sigma: 0.5, seed: 1))
                times.append(
                    try fabric.run { communicator in
                        try communicator.compute(seconds: 1e-3) {}
                        var vector = [Float](repeating: Float(communicator.rank), count: 4_096)
                        try unsafe vector.withUnsafeMutableBufferPointer { try unsafe program(communicator, $0) }
                        return communicator.now
                    })
                seconds = max(seconds, Double(monotonicNanoseconds() - start) / 1e9)
            }
            guard times[0] == times[1] else { throw WrongResult("\(what): two runs gave different times") }
            return Verdict("virtual time, \(what)", figure: seconds, reference: 10, unit: "s", .atMost(1))
        }
        return [
            try unsafe measure("ring AllReduce of 4,096 floats by 256 workers", workers: 256) {
                try unsafe $0.ringAllReduce($1)
            },
            try unsafe measure("ring exchange of 4,096 floats by 1,024 workers", workers: 1_024) {
                try unsafe $0.ringExchange(UnsafeBufferPointer($1)) { _, _ in }
            },
        ]
    }
}
