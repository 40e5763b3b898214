// Explains in sentences what the control runs of one configuration have shown.

import Measurement
import Platform

/// Where the time of workers on one shared model went, and why. Errors are standard errors over the rounds
/// of all seeds.
struct TimeVerdict {
    /// A part of the run time is mentioned only if it has at least this share.
    private static let smallestShare = 0.05

    let config: StudiedConfig
    /// The control runs of each seed. Never empty.
    private let controls: [RunRecord.Controls]

    /// Nil if the configuration has no control runs.
    init?(_ config: StudiedConfig) {
        self.config = config
        controls = config.runs.compactMap(\.controls).filter { $0.sharedSeconds > 0 }
        if controls.isEmpty { return nil }
    }

    /// The mean times over all rounds.
    var mean: RunRecord.Controls {
        RunRecord.Controls(rounds: controls.flatMap(\.allRounds), runSeconds: .mean(of: controls.map(\.runSeconds)))
    }

    /// Where the time went, and why. `wasBusy` says whether other programs kept the machine busy during any run of
    /// the study. The control runs do not measure that themselves.
    func sentences(wasBusy: Bool) -> [String] {
        if wasBusy { return ["The machine was too busy to explain the run time of \(config.name)."] }
        return [onShares, onCause].compactMap(\.self)
    }

    private var onShares: String {
        let shares = controls.flatMap(\.shares)
        let omitted = controls.lazy.compactMap(\.omittedModelsBytes).first
        let parts: [(share: KeyPath<RunRecord.Controls.Shares, Double>, name: String)] = [
            (\.sharing, omitted == nil ? "sharing the model" : "sharing the model and the machine"),
            (\.computing, "computing"), (\.parallel, "memory, shared cores and start-up"),
            (\.measuring, "measuring tau"), (\.unexplained, "not explained by the controls"),
        ]
        let named = parts.compactMap { part in
            SampleMean(shares.map { $0[keyPath: part.share] }).map { ($0, part.name) }
        }
        .filter { $0.0.value >= Self.smallestShare }.sorted { $0.0.value > $1.0.value }
        .map { "\(Self.percent($0)) \($1)" }
        return "Time of \(config.title): \(named.joined(separator: ", "))."
            + (omitted.map { " Controls with private models were left out: they need \(Quantity.bytes($0))." } ?? "")
    }

    /// A suspect is something that the workers share, and that a control run does without. This names the narrowest
    /// suspect whose removal clearly helped, and saved most of the time. Nil if none was tested.
    private var onCause: String? {
        let tested = controls.flatMap { $0.suspects ?? [] }.grouped(by: \.name).compactMap { trials in
            SampleMean(trials.flatMap(\.savedShares)).map { (name: trials[0].name, saved: $0) }
        }
        guard !tested.isEmpty else { return nil }
        let extra = "of the time that sharing adds"
        if let cause = tested.first(where: { $0.saved.value > 0.5 && $0.saved.interval?.lowerBound ?? 0 > 0 }) {
            return "Cause: \(cause.name). A control without this sharing saved \(Self.percent(cause.saved)) \(extra)."
        }
        let trials = tested.map { "\(Self.percent($0.saved)) without sharing \($0.name)" }
        return "No main cause was found. Controls saved this much \(extra): \(trials.joined(separator: ", "))."
    }

    /// A share such as `64% ± 2`.
    private static func percent(_ share: SampleMean) -> String {
        let error = share.standardError.map { " ± " + Quantity.fixed(max($0 > 1e-9 ? 1 : 0, 100 * $0), decimals: 0) }
        return Quantity.fixed(100 * share.value, decimals: 0) + "%" + (error ?? "")
    }
}
