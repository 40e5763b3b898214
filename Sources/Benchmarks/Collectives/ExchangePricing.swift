// Prices an exchange with the switch model, instead of running it. The main thread uses this code.

import Collectives
import Messaging
import SwitchModel
import Training

/// The times of one collective on any virtual network, for models too large to hold N times.
///
/// A codec runs in a `CodecTrial`, once for each round and size. All networks share that measurement.
package final class ExchangePricing {
    /// The latest trial of each size.
    private var trials: [Int: (round: Int, result: CodecTrial.Result)] = [:]

    package init() {}

    /// Whether the messages of this collective can be predicted.
    package static func suits(_ collective: SweptCollective) -> Bool {
        if case .compressed = collective { true } else { collective.isPredictable }
    }

    package func memoryBytes(of sweep: CollectiveSweep) -> Int {
        trial(of: sweep, bytes: sweep.sizes.max() ?? 0)?.memoryBytes ?? 0
    }

    /// One round of a sweep on the virtual clock.
    func round(_ round: Int, of sweep: CollectiveSweep) throws -> [CollectiveRound] {
        let cost = sweep.clock.cost ?? .free
        return try sweep.sizes.enumerated().map { size, bytes in
            let steps = sweep.steps(size: size)
            guard let trial = trial(of: sweep, bytes: bytes) else {
                let sent = sweep.programs(bytes: bytes).reduce(0) { $0 + $1.sentBytes } / Double(sweep.cycle)
                return CollectiveRound(
                    bytes: bytes, done: sweep.predictedSeconds(over: cost, bytes: bytes, steps: steps), sentBytes: sent)
            }
            let result = try result(of: trial, sweep, bytes: bytes, round: round)
            let average = try trial.average(assuming: result)
            func seconds(perMegabyte: Double) -> [Double] {
                sweep.predictedSeconds(over: cost, steps: steps) {
                    [average.programs(codecSecondsPerMegabyte: perMegabyte, factors: $0)]
                }
            }
            var found = CollectiveRound(
                bytes: bytes,
                done: seconds(perMegabyte: sweep.codecTime.seconds(floats: 250_000) ?? result.secondsPerMegabyte[0]),
                sentBytes: average.programs().sentBytes)
            if sweep.codecTime == .measured { found.codingSeconds = found.done[0] - seconds(perMegabyte: 0)[0] }
            found.compressionRatio = result.compressionRatio
            found.relativeSquaredError = result.relativeSquaredError
            return found
        }
    }

    private func trial(of sweep: CollectiveSweep, bytes: Int) -> CodecTrial? {
        guard case .compressed(let exchange, let codec) = sweep.collective else { return nil }
        return CodecTrial(
            codec, by: exchange, hasFeedback: sweep.hasFeedback, parameters: bytes / 4, workers: sweep.workers,
            seed: sweep.seed)
    }

    private func result(of trial: CodecTrial, _ sweep: CollectiveSweep, bytes: Int, round: Int) throws
        -> CodecTrial.Result
    {
        if let known = trials[bytes], known.round == round { return known.result }
        let result = try trial.run(iterations: 1, findsError: round == 0) {
            sweep.input.gradient(count: trial.size.elements, seed: sweep.seed, rank: $0)
        }
        trials[bytes] = (round, result)
        return result
    }
}
