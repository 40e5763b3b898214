// Holds the workers of `relaxed bench codecs` and their vectors. The main thread uses this code.

package import Compression
package import Datasets
import Kernels
package import Platform
import Reporting
import Training

/// One worker's vectors, on that worker's memory node. All codecs of a benchmark run use the same vectors.
final class CodecArena: Sendable {
    /// The number of different offsets in the input at which a timed vector can start. The offsets are `offsetStep`
    /// elements apart. If every call encoded the same vector, the processor would learn to predict the codec's
    /// branches.
    static let offsetCount = 16
    static let offsetStep = 64
    /// The extra elements at the end of the input, so that the longest vector fits at every offset.
    static let margin = offsetCount * offsetStep

    let input: PageBuffer<Float>
    /// The vector into which a codec decodes.
    let target: PageBuffer<Float>
    /// A second result vector, for measuring the codec's errors. Only worker 0 measures them, so this buffer is empty
    /// on the other workers.
    let other: PageBuffer<Float>

    /// Allocates vectors of up to `count` elements. Call this on the worker's own thread, so that the vectors lie on
    /// that worker's memory node.
    init(count: Int, rank: Int) throws(InputError) {
        input = try PageBuffer(count: count + Self.margin, hugePages: true)
        target = try PageBuffer(count: count, hugePages: true)
        other = try PageBuffer(count: rank == 0 ? count : 0, hugePages: true)
        unsafe input.pointer.update(repeating: 0, count: input.count)
    }
}

/// Workers that measure codecs. Each has its own copy of the same input.
package struct CodecBench: Sendable {
    private let team: WorkerTeam
    private let arenas: [CodecArena]

    /// Makes room for vectors of up to `count` elements.
    package init(count: Int, team: WorkerTeam) throws {
        self.team = team
        arenas = try team.results { try CodecArena(count: count, rank: $0) }
    }

    /// Loads a tensor of floats as the input of the following sweeps. The tensor must have at least one element.
    ///
    /// If an element is not finite, this returns an error that names the element, and the input is unusable.
    package func load(_ tensor: StoredTensor, from file: TensorFile) throws -> InputError? {
        let input = unsafe arenas[0].input.pointer
        let count = tensor.count
        var values = unsafe MutableSpan(_unsafeStart: input, count: count)
        if let fault = try file.convert(tensor, into: &values) { return fault }
        // The margin repeats the start of the tensor.
        for i in 0..<CodecArena.margin { unsafe input[count + i] = input[i] }
        copyInputToOthers(0..<count + CodecArena.margin)
        return nil
    }

    /// Measures the sweeps in the rounds of `harness`, which share each sweep's time. An outcome is nil if a stop
    /// request came before it. Without `input`, the sweeps encode the loaded tensor. `guarding` runs each measurement,
    /// and may explain its errors.
    package func run(
        _ sweeps: [CodecSweep], of input: CodecInput? = nil, in harness: inout BenchHarness,
        guarding: (CodecConfiguration, () throws -> Void) throws -> Void = { try $1() }
    ) throws -> [CodecSweep.Outcome?] {
        let rounds = harness.rounds
        let stop = harness.stop
        let clock = harness.clock
        var stream = RandomStream(seed: sweeps.first?.seed ?? 0)
        var filledCount = 0
        let roundsBySweep = try harness.measure(sweeps, on: team.placement, label: \.label) { sweep, round in
            // Generating a long input takes seconds. So fill only what this sweep needs, in pieces, and check for a
            // stop request before each piece.
            while let input, filledCount < sweep.count + CodecArena.margin {
                if stop.isRequested { throw CancellationError() }
                let range = filledCount..<min(filledCount + (1 << 20), sweep.count + CodecArena.margin)
                unsafe input.fill(arenas[0].input.pointer, range, from: &stream)
                copyInputToOthers(range)
                filledCount = range.upperBound
            }
            var oneRound = sweep.oneRound(of: rounds, isFirst: round == 0, stop: stop)
            oneRound.limitClock = clock
            var result: (times: CodecSweep.Times, outcome: CodecSweep.Outcome?) = ([], nil)
            try guarding(sweep.configuration) { result = try run(oneRound, findsErrors: round == 0) }
            return result
        }
        return roundsBySweep.map { results in
            // Only the first round measures errors, and so has an outcome.
            guard var outcome = results.first?.outcome else { return nil }
            for result in results { outcome.add(result.times, on: harness.machine) }
            return outcome
        }
    }

    /// Times a sweep for one more round, on the same input as before.
    package func addRound(of sweep: CodecSweep, to outcome: inout CodecSweep.Outcome, in harness: BenchHarness) throws {
        let oneRound = sweep.oneRound(of: harness.rounds, isFirst: false, stop: harness.stop)
        outcome.add(try run(oneRound, findsErrors: false).0, on: harness.machine)
    }

    /// Runs the sweep on all workers, and returns worker 0's result. The times are the same on all workers.
    private func run(_ sweep: CodecSweep, findsErrors: Bool) throws -> (CodecSweep.Times, CodecSweep.Outcome?) {
        let lockstep = Lockstep(count: team.count)
        return try team.results { rank in
            try sweep.run(on: arenas[rank], rank: rank, in: lockstep, findsErrors: findsErrors)
        }[0]
    }

    /// Copies some elements of worker 0's input to the other workers.
    private func copyInputToOthers(_ range: Range<Int>) {
        team.run { rank in
            let target = unsafe arenas[rank].input.pointer
            let first = unsafe arenas[0].input.pointer
            if rank > 0 {
                unsafe (target + range.lowerBound).update(from: first + range.lowerBound, count: range.count)
            }
        }
    }
}

extension WorkerTeam {
    /// Runs `body` on every worker, and returns the results by rank.
    func results<Value: Sendable>(of body: @Sendable (Int) throws -> Value) throws -> [Value] {
        let results = Locked([Result<Value, any Error>?](repeating: nil, count: count))
        run { rank in
            let result = Result { try body(rank) }
            results.withLock { $0[rank] = result }
        }
        return try results.withLock { $0 }.map { try $0!.get() }
    }
}

extension CodecSweep {
    fileprivate var label: String { "\(configuration) \(Quantity.bytes(4 * count))" }

    /// The share of this sweep that one round measures.
    fileprivate func oneRound(of rounds: Int, isFirst: Bool, stop: StopRequest) -> CodecSweep {
        var effort = effort
        effort.divide(among: rounds, isFirst: isFirst)
        var oneRound = CodecSweep(configuration: configuration, shape: shape, seed: seed, effort: effort)
        oneRound.stop = stop
        return oneRound
    }
}

extension Contest {
    /// A contest in encoding and decoding. Each contestant has the outcomes of one codec on the same tensors, or on one
    /// vector. It competes if its error is within `limit` in each of them.
    package init(ofCodecs contestants: [[CodecSweep.Outcome]], limit: ErrorLimit) {
        let allowed = contestants.map { $0.allSatisfy { limit.allows($0.relativeError, isUnbiased: $0.isUnbiased) } }
        // An entry's `field` says what was timed, for the sentence on the winner.
        let field = " to encode and decode" + (allowed.contains(false) ? " within the error limit" : "")
        self.init(
            zip(contestants, allowed).map { outcomes, isAllowed in
                var entry = Entry(ofCodec: outcomes)
                entry.field = field
                return isAllowed ? entry : nil
            })
    }
}

extension Contest.Entry {
    /// One codec's time to encode and decode all its tensors, and to send them in `transferSeconds`.
    package init(ofCodec outcomes: [CodecSweep.Outcome], transferSeconds: Double = 0) {
        let coding = outcomes.reduce(0) { $0 + $1.speed.encode.p50Seconds + $1.speed.decode.p50Seconds }
        // The sum over the tensors, for each round that all of them have.
        var rounds = [Double](repeating: 0, count: outcomes.map(\.roundSeconds.count).min() ?? 0)
        for outcome in outcomes {
            rounds = zip(rounds, outcome.roundSeconds).map { $0 + $1.encode + $1.decode }
        }
        self.init(
            name: outcomes[0].configuration.description, bytes: 4 * outcomes.reduce(0) { $0 + $1.count },
            roundSeconds: (rounds.isEmpty ? [coding] : rounds).map { $0 + transferSeconds },
            seconds: coding + transferSeconds)
        measuredShare = coding / (coding + transferSeconds)
        isWrong = outcomes.contains { ($0.wrong ?? 0) > 0 }
    }
}
