// `bench-codecs` compares our codecs with C functions on the same vector. Both run in turns, in
// one process on one pinned worker thread.

import ArgumentParser
import BenchSupport
import CodecKernels
import Compression
import Foundation
import Kernels
import Platform
import Reporting

@main struct CodecsBench: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "bench-codecs",
        abstract: "Compare the speed of the codecs with C functions for AVX2 and AVX-512, at 64 MB and 256 KB.",
        discussion: """
            Speeds are in GB of floats per second: medians over the rounds. A ratio is the median of the rounds' own \
            ratios. Both sides must have the same squared error. "fused" is encoding with error feedback.
            """)

    @Option(help: "Number of measured rounds.") var rounds = 15
    @Option(help: "Scratch folder for the C libraries.") var scratch = NSTemporaryDirectory() + "relaxed-yardsticks"
    @Option(help: "Run only comparisons whose name contains this.") var only = ""
    @Option(help: "Run only this size: 64M or 256K. Default: both.") var size: String?

    func run() throws {
        try requirePositive(["--rounds": rounds])
        let counts = ["64M": 16 << 20, "256K": 64 << 10]
        if let size, counts[size] == nil {
            throw ValidationError("--size: found \"\(size)\", expected 64M or 256K")
        }
        let team = try WorkerTeam(placement: Placement(.physicalFirst, workers: 1, on: .ofThisMachine()))
        let yardsticks = Yardsticks(scratch: scratch)
        var verdicts: [Verdict] = []
        for count in size.map({ [counts[$0]!] }) ?? [16 << 20, 64 << 10] {
            let field = try onWorker(of: team) { try Field(count: count) }
            print("\(Quantity.bytes(4 * count)): " + (try limits(field, team)))
            var table = TextTable([
                .text("contest"), .number("ours", unit: "GB/s"), .number("C AVX2", unit: "GB/s"), .number("ratio"),
                .number("C AVX-512", unit: "GB/s"), .number("ratio"),
            ])
            for duel in Duel.all where only.isEmpty || duel.name.contains(only) {
                let found = try run(duel, field, team, yardsticks)
                for line in found.lines { table.append(line) }
                verdicts += found.verdicts
            }
            print(table.rendered())
        }
        for verdict in verdicts { print(verdict) }
    }

    /// Measures how fast this machine can read and copy memory.
    private func limits(_ field: Field, _ team: WorkerTeam) throws -> String {
        func contestant(_ name: String, _ body: @escaping @Sendable () -> Void) -> Contest.Contestant {
            .init(name) { try onWorker(of: team) { field.rate(body) } }
        }
        let contest = try Contest(
            rounds: rounds, unit: "GB/s",
            [
                contestant("memcpy") {
                    unsafe UnsafeMutableRawPointer(field.output.pointer).copyMemory(
                        from: field.input.pointer, byteCount: 4 * field.count)
                },
                contestant("non-temporal copy") {
                    unsafe copyPastCaches(into: field.output.pointer, from: field.input.pointer, count: field.count)
                },
                contestant("read") {
                    let total = unsafe sum(field.input.pointer, count: field.count)
                    precondition(total.isFinite, "the input sums to \(total)")
                },
            ])
        return contest.figures.map { "\($0.name) \(Quantity.number($0.quantile(0.5), digits: 3)) GB/s" }
            .joined(separator: ", ")
    }

    /// The label of the baseline that only adds. No implementation of error feedback can avoid this addition, so it is
    /// the speed limit for vectors that do not fit into the caches.
    private static let addition = "only adding the gradient to the residual"

    private func run(_ duel: Duel, _ field: Field, _ team: WorkerTeam, _ yardsticks: Yardsticks) throws -> (
        lines: [[String]], verdicts: [Verdict]
    ) {
        let sides = try onWorker(of: team) { try duel.sides(field, yardsticks) }
        var contestants = sides.flatMap { side in
            side.operations.map { operation in
                Contest.Contestant("\(side.name) \(operation.name)") {
                    try onWorker(of: team) { field.rate(operation.run) }
                }
            }
        }
        if duel.isFused && duel.limit != nil && field.count >= StreamingStore.leastCount {
            contestants.append(
                Contest.Contestant(Self.addition) {
                    try onWorker(of: team) {
                        field.rate {
                            unsafe addScaled(
                                to: field.residual.pointer, scale: 0.5, field.input.pointer, count: field.count)
                        }
                    }
                })
        }
        let contest = try Contest(rounds: rounds, unit: "GB/s", contestants)
        try onWorker(of: team) { try checkErrors(sides, field, duel) }

        func median(_ name: String) -> Double? {
            contest.figures.first { $0.name == name }?.quantile(0.5)
        }
        var lines: [[String]] = []
        var verdicts: [Verdict] = []
        for operation in sides[0].operations.map(\.name) {
            let ours = median("ours \(operation)") ?? .nan
            var line = ["\(duel.name), \(operation)", Quantity.number(ours, digits: 3)]
            for side in [Side.Name.avx2, .avx512] {
                let name = "\(side) \(operation)"
                line.append(median(name).map { Quantity.number($0, digits: 3) } ?? "-")
                let ratio = contest.ratio(of: "ours \(operation)", to: name)
                line.append(ratio.map { Quantity.fixed($0, decimals: 2) } ?? "-")
                if let ratio, let theirs = median(name), let limit = duel.limit, side == duel.reference,
                    operation == "encode" || operation == "decode"
                {
                    verdicts.append(
                        Verdict(
                            "\(duel.name), \(operation), \(Quantity.bytes(4 * field.count))", figure: ours,
                            reference: theirs, unit: "GB/s", ratio: ratio, .atLeast(limit)))
                }
            }
            lines.append(line)
        }
        if duel.limit != nil, let ratio = contest.ratio(of: "ours encode", to: "ours fused") {
            let size = Quantity.bytes(4 * field.count)
            func milliseconds(_ name: String) -> Double { field.gigabytes / (median(name) ?? .nan) * 1e3 }
            // A codec alone reads a vector and writes a message. Error feedback also reads and writes the residual.
            let message = try CodecConfiguration(parsing: duel.codec).makeCodec(count: field.count).maximumEncodedBytes
            let moved = Quantity.fixed(
                Double(12 * field.count + message) / Double(4 * field.count + message), decimals: 2)
            verdicts.append(
                Verdict(
                    "\(duel.name), with error feedback vs without (moves \(moved) times as many bytes), \(size)",
                    figure: milliseconds("ours fused"), reference: milliseconds("ours encode"), unit: "ms",
                    ratio: ratio, .atMost(1.6)))
            if let ratio = contest.ratio(of: Self.addition, to: "ours fused") {
                verdicts.append(
                    Verdict(
                        "\(duel.name), with error feedback vs \(Self.addition), \(size)",
                        figure: milliseconds("ours fused"), reference: milliseconds(Self.addition), unit: "ms",
                        ratio: ratio, .atMost(1.4)))
            }
        }
        return (lines, verdicts)
    }

    /// Throws if the two sides differ in their squared error, apart from random differences.
    private func checkErrors(_ sides: [Side], _ field: Field, _ duel: Duel) throws {
        // With few floats, the largest ones make up most of the error, so the error is averaged over several draws.
        let draws = max(1, (4 << 20) / field.count)
        var errors: [(name: Side.Name, error: Double)] = []
        for side in sides {
            var sum = 0.0
            for _ in 0..<draws {
                for operation in side.operations where operation.name != "fused" { operation.run() }
                sum += field.squaredError
            }
            errors.append((side.name, sum / Double(draws)))
        }
        for (name, error) in errors.dropFirst() where !(abs(error - errors[0].error) <= duel.slack * error) {
            throw WrongResult("\(duel.name): our squared error is \(errors[0].error), that of \(name) is \(error)")
        }
    }
}

/// Runs `body` on the team's first worker.
func onWorker<Result: Sendable>(of team: WorkerTeam, _ body: @Sendable () throws -> Result) throws -> Result {
    let result = Locked<Swift.Result<Result, any Error>?>(nil)
    team.run { _ in
        let found = Swift.Result { try body() }
        result.withLock { $0 = found }
    }
    return try result.withLock { try $0!.get() }
}
