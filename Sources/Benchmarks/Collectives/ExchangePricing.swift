// Prices an exchange with the switch model, instead of running it. The main thread uses this code.

import Collectives
import Compression
import Glibc
import Messaging
import Platform
import SwitchModel
import Training

/// The times of one collective on any virtual network, for models too large to hold N times.
///
/// A codec is timed in a `CodecTrial`, once for each round and size. Its error and the size of its messages are those of
/// the whole input at the true N. A collective without a codec is checked on a short vector. All networks share these
/// measurements.
package final class ExchangePricing {
    /// The latest trial of each size.
    private var trials: [Int: (round: Int, result: CodecTrial.Result, secondsPerMegabyte: Double)] = [:]
    /// The figures of the whole input, for the sizes whose trial does not have them.
    private var totals: [Int: ExchangeError.Totals] = [:]
    private var wrong: Int?

    /// The size of the vector on which sums are checked. Its length is prime, so that the chunks differ.
    private static let checkedBytes = 4 * 1_021

    package init() {}

    /// Whether the messages of this collective can be predicted.
    package static func suits(_ collective: SweptCollective) -> Bool {
        if case .compressed = collective { true } else { collective.isPredictable }
    }

    package func memoryBytes(of sweep: CollectiveSweep) -> Int {
        let bytes = sweep.sizes.max() ?? 0
        guard let trial = Trial(of: sweep, bytes: bytes) else {
            return sweep.shortened(to: Self.checkedBytes).memoryBytes
        }
        return max(trial.timed.memoryBytes, trial.isWhole ? 0 : trial.error.memoryBytes)
    }

    /// Whether the sweep's codec is timed on fewer workers or floats than the exchange has.
    package func timesSample(of sweep: CollectiveSweep) -> Bool {
        sweep.codecTime == .measured && Trial(of: sweep, bytes: sweep.sizes.max() ?? 0)?.isSample == true
    }

    /// One round of a sweep on the virtual clock.
    func round(_ round: Int, of sweep: CollectiveSweep, isChecked: Bool) throws -> [CollectiveRound] {
        let cost = sweep.clock.cost ?? .free
        return try sweep.sizes.enumerated().map { size, bytes in
            let steps = sweep.steps(size: size)
            guard let trial = Trial(of: sweep, bytes: bytes) else {
                if isChecked && wrong == nil {
                    let short = sweep.shortened(to: Self.checkedBytes)
                    wrong = try short.run(placement: nil, isChecked: true).round.first?.wrong
                }
                let sent = sweep.programs(bytes: bytes).reduce(0) { $0 + $1.sentBytes } / Double(sweep.cycle)
                return CollectiveRound(
                    bytes: bytes, done: sweep.predictedSeconds(over: cost, bytes: bytes, steps: steps), sentBytes: sent,
                    wrong: wrong)
            }
            if !trial.isWhole && totals[bytes] == nil { totals[bytes] = try trial.error.measure(stop: sweep.stop) }
            let (_, result, measured) = try timing(of: trial, sweep, bytes: bytes, round: round)
            let average = try trial.real.average(assuming: result)
            average.assumedRatio = totals[bytes]?.compressionRatio ?? result.compressionRatio
            func seconds(perMegabyte: Double) -> [Double] {
                sweep.predictedSeconds(over: cost, steps: steps) {
                    [average.programs(codecSecondsPerMegabyte: perMegabyte, factors: $0)]
                }
            }
            var found = CollectiveRound(
                bytes: bytes, done: seconds(perMegabyte: sweep.codecTime.seconds(floats: 250_000) ?? measured),
                sentBytes: average.programs().sentBytes)
            if sweep.codecTime == .measured { found.codingSeconds = found.done[0] - seconds(perMegabyte: 0)[0] }
            found.compressionRatio = average.assumedRatio
            found.relativeSquaredError = totals[bytes]?.relativeSquaredError ?? result.relativeSquaredError
            return found
        }
    }

    private func timing(of trial: Trial, _ sweep: CollectiveSweep, bytes: Int, round: Int) throws -> (
        round: Int, result: CodecTrial.Result, secondsPerMegabyte: Double
    ) {
        if let known = trials[bytes], known.round == round { return known }
        // With a file for each worker, the first stands for all, so that only one is in memory.
        let size = trial.timed.size
        let gradients = try (0..<(sweep.input.recordedCount == nil ? size.workers + 1 : 1)).map {
            try sweep.input.gradient(count: size.elements, seed: sweep.seed, rank: $0)
        }
        let start = (real: monotonicNanoseconds(), used: Glibc.clock())
        let result = try trial.timed.run(iterations: 1, findsError: trial.isWhole && round == 0) {
            gradients[$0 % gradients.count]
        }
        var seconds = result.secondsPerMegabyte[0]
        if sweep.collective.codec?.delegatesCoding == true {
            // The trial has only the real time of such a codec. Leave out the share in which this process did not run.
            let used = Double(Glibc.clock() - start.used) / 1e6
            seconds *= min(1, used / (Double(monotonicNanoseconds() - start.real) / 1e9))
        }
        trials[bytes] = (round, result, seconds)
        return (round, result, seconds)
    }

    /// The measurements that a compressed exchange of one size needs.
    private struct Trial {
        let real, timed: CodecTrial
        let error: ExchangeError
        let isSample: Bool
        /// Whether `timed` is the real exchange, and so has its error.
        let isWhole: Bool

        init?(of sweep: CollectiveSweep, bytes: Int) {
            guard case .compressed(let exchange, let codec) = sweep.collective else { return nil }
            func trial(workers: Int) -> CodecTrial {
                CodecTrial(
                    codec, by: exchange, hasFeedback: sweep.hasFeedback, parameters: bytes / 4, workers: workers,
                    seed: sweep.seed)
            }
            real = trial(workers: sweep.workers)
            isSample = real.size != (sweep.workers, bytes / 4)
            // A layered codec needs the whole model. A second worker would only take memory.
            timed = isSample && codec.isLayered ? trial(workers: 1) : real
            // The trial's warm-up would change the error of a codec that remembers earlier vectors.
            let hasMemory = (try? codec.makeCodec(count: 1))?.hasMemory == true
            isWhole = !isSample && !hasMemory && (sweep.input.isShared || sweep.input.recordedCount == nil)
            error = ExchangeError(
                codec, by: exchange, of: sweep.input, count: bytes / 4, workers: sweep.workers, seed: sweep.seed)
        }
    }
}
