// Predicts ("prices") an exchange's time with the switch model, instead of running it. The main thread uses this code.

import Collectives
import Compression
import Graphs
import Messaging
import Platform
import SwitchModel
import Training

/// The times of one collective on any virtual network, for models too large to hold N times.
///
/// A codec is timed in a `CodecTrial`, once for each round and size. `ExchangeError` gives its error and the size of each
/// message. Gossip, and a collective without a codec, are checked on a short vector. All networks
/// share these measurements.
package final class ExchangePricing {
    /// What decides the error and the messages. The route matters only for a sum in 16 bits.
    private struct ErrorKey: Hashable {
        let bytes: Int
        let route: ExchangeRoute?
    }

    /// The latest trial for each size in bytes.
    private var trials: [Int: (round: Int, secondsPerMegabyte: Double)] = [:]
    private var totals: [ErrorKey: ExchangeError.Totals] = [:]
    /// The number of wrong elements in the check on a short vector; nil until it has run.
    private var wrong: Int?

    /// The size of the vector on which sums are checked. Its length is prime, so that the chunks differ.
    private static let checkedBytes = 4 * 1_021

    /// The bytes that all ranks send in an exchange, by the size of the vector.
    private var sentBytes: [Int: Double] = [:]
    private let codingScale: Double

    /// Measured times of codecs are multiplied by `codingScale`.
    package init(codingScale: Double) { self.codingScale = codingScale }

    /// Whether the messages of this collective can be predicted.
    package static func suits(_ collective: SweptCollective) -> Bool {
        switch collective {
        case .compressed: true
        case .gossip(_, let codec?): codec.hasFixedSize
        default: collective.isPredictable
        }
    }

    package func memoryBytes(of sweep: CollectiveSweep) -> Int {
        let bytes = sweep.sizes.max() ?? 0
        let check = sweep.error(bytes: bytes)?.memoryBytes ?? sweep.shortened(to: Self.checkedBytes).memoryBytes
        return max(check, sweep.trial(bytes: bytes)?.memoryBytes ?? 0)
    }

    /// Notes on where the predictions for a prepared sweep rest on a sample or on the first step.
    package func notes(on sweep: CollectiveSweep) -> [String] {
        guard let codec = sweep.collective.codec, let bytes = sweep.sizes.max() else { return [] }
        var notes: [String] = []
        let fullSize = (workers: sweep.workers, elements: bytes / 4)
        if sweep.codecTime == .measured, let trialSize = sweep.trial(bytes: bytes)?.size, trialSize != fullSize {
            notes.append("codecs are timed on a sample")
        }
        if sweep.error(bytes: bytes)?.isSample == true {
            let errors = sweep.input.recordedCount == nil ? "errors are those" : "the error in 16 bits is that"
            notes.append("\(errors) of a sample")
        }
        if sweep.hasFeedback && !codec.hasFixedSize && !codec.isSummable {
            notes.append("error feedback changes the size of later messages of \(codec); its time is for the first")
        }
        return notes
    }

    /// One round of a sweep on the virtual clock.
    func round(_ round: Int, of sweep: CollectiveSweep, isChecked: Bool) throws -> [CollectiveRound] {
        if isChecked, wrong == nil, sweep.exchange == nil {
            wrong = try sweep.shortened(to: Self.checkedBytes).run(placement: nil, isChecked: true).round.first?.wrong
        }
        return try sweep.sizes.enumerated().map { sizeIndex, bytes in
            let messages = try messages(of: sweep, bytes: bytes)
            func seconds(perMegabyte: Double) -> [Double] {
                sweep.stepSeconds(over: sweep.clock.cost ?? .free, steps: sweep.steps(size: sizeIndex)) {
                    messages.programs(perMegabyte, $0)
                }
            }
            if sentBytes[bytes] == nil {
                let cycle = messages.programs(0, [Double](repeating: 1, count: sweep.workers))
                sentBytes[bytes] =
                    cycle.reduce(0) { $0 + $1.sentBytes(over: sweep.clock.cost ?? .free) } / Double(sweep.cycle)
            }
            let floatsPerMegabyte = 250_000
            let coding =
                try sweep.codecTime.seconds(floats: floatsPerMegabyte)
                ?? codingScale * measuredSeconds(sweep, bytes: bytes, round: round)
            var predicted = CollectiveRound(
                bytes: bytes, done: seconds(perMegabyte: coding),
                sentBytes: sentBytes[bytes]!, wrong: wrong)
            // The part of the time that is due to the measured codec. `CollectiveRow` reads it from the first round.
            if round == 0, sweep.codecTime == .measured, coding > 0 {
                predicted.codingSeconds = predicted.done[0] - seconds(perMegabyte: 0)[0]
            }
            predicted.pricedCodingSeconds = coding
            predicted.compressionRatio = messages.compressionRatio
            predicted.relativeSquaredError = messages.relativeSquaredError
            return predicted
        }
    }

    /// What the ranks send for vectors of one size.
    private struct Messages {
        var compressionRatio, relativeSquaredError: Double?
        /// Returns the exchanges of a cycle: one, or one for each round of a changing graph. `factors` has each
        /// worker's slowdown.
        let programs: (_ codecSecondsPerMegabyte: Double, _ factors: [Double]) -> [any RankPrograms]
    }

    private func messages(of sweep: CollectiveSweep, bytes: Int) throws -> Messages {
        if let exchange = sweep.exchange, let error = sweep.error(bytes: bytes) {
            let key = ErrorKey(bytes: bytes, route: exchange.sumsHalves ? exchange.route : nil)
            let measured = try totals[key] ?? sweep.limitClock.measuringErrors { try error.measure(stop: sweep.stop) }
            totals[key] = measured
            let average = try CompressedAverage(
                exchange, elements: bytes / 4, rank: 0, workers: sweep.workers, seed: sweep.seed, codecTime: .none,
                isOnlyPriced: true)
            return Messages(
                compressionRatio: measured.compressionRatio, relativeSquaredError: measured.relativeSquaredError
            ) {
                [average.programs(codecSecondsPerMegabyte: $0, factors: $1, sizes: measured.sizes)]
            }
        }
        guard let graph = sweep.gossip?.mixing.graph,
            let gossip = try sweep.codedMessages(rank: 0, elements: bytes / 4) as? CompressedGossip
        else { return Messages { _, _ in sweep.programs(bytes: bytes) } }
        return Messages(compressionRatio: Double(bytes) / Double(gossip.messageBytes)) { seconds, factors in
            let stages = gossip.programs(on: graph, codecSecondsPerMegabyte: seconds, factors: factors)
            return [IterationPrograms(stages, workers: sweep.workers) { _, _ in 0 }]
        }
    }

    /// The codec's seconds per megabyte in this round; 0 without a codec.
    private func measuredSeconds(_ sweep: CollectiveSweep, bytes: Int, round: Int) throws -> Double {
        if let known = trials[bytes], known.round == round { return known.secondsPerMegabyte }
        guard let trial = sweep.trial(bytes: bytes) else { return 0 }
        // The first worker's gradient stands for all if they are files, so that only one is in memory.
        let isFromFiles = sweep.input.recordedCount != nil
        let gradients = try (0..<(isFromFiles ? 1 : trial.size.workers + 1)).map {
            try sweep.input.gradient(count: trial.size.elements, seed: sweep.seed, rank: $0)
        }
        let seconds = try trial.secondsPerMegabyte(iterations: 1) { gradients[$0 % gradients.count] }[0]
        trials[bytes] = (round, seconds)
        return seconds
    }
}

extension CollectiveSweep {
    /// Nil unless the collective is an AllReduce with a codec.
    fileprivate func error(bytes: Int) -> ExchangeError? {
        exchange.map { ExchangeError($0, of: input, count: bytes / 4, workers: workers, seed: seed) }
    }

    /// The trial that times the codec; nil without one.
    fileprivate func trial(bytes: Int) -> CodecTrial? {
        guard let codec = collective.codec else { return nil }
        // Gossip codes like an all-gather among a worker and its neighbours.
        let timed = exchange ?? CompressedExchange(codec, by: .allGather, hasFeedback: false)
        let peers = gossip.map { 1 + Int($0.figures.degree.rounded()) } ?? workers
        let trial = CodecTrial(timed, parameters: bytes / 4, workers: peers, seed: seed)
        guard codec.isLayered, trial.size.workers < peers else { return trial }
        // A layered codec needs the whole model. A second worker would only take memory.
        return CodecTrial(timed, parameters: bytes / 4, workers: 1, seed: seed)
    }
}
