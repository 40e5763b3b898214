// Explains in sentences what the control runs of one configuration have shown.

import Measurement
import Platform

/// Where the time of workers on one shared model went, and why. A control run is a short run that leaves out one cost,
/// such as sharing the model. Errors are standard errors over the rounds of control runs of all seeds.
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
        let means = parts.compactMap { part in
            SampleMean(shares.map { $0[keyPath: part.share] }).map { (share: $0, name: part.name) }
        }
        let mentioned = means.filter { $0.share.value >= Self.smallestShare }.sorted { $0.share.value > $1.share.value }
        let named = mentioned.map { "\(Self.percent($0.share)) \($0.name)" }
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
        func isMainCause(_ saved: SampleMean) -> Bool { saved.value > 0.5 && (saved.interval?.lowerBound ?? 0) > 0 }
        if let cause = tested.first(where: { isMainCause($0.saved) }) {
            return "Cause: \(cause.name). A control without this sharing saved \(Self.percent(cause.saved)) \(extra)."
        }
        let trials = tested.map { "\(Self.percent($0.saved)) without sharing \($0.name)" }
        return "No main cause was found. Controls saved this much \(extra): \(trials.joined(separator: ", "))."
    }

    /// A share such as `64% ± 2`. The error is shown as at least 1, unless it is only rounding noise.
    private static func percent(_ share: SampleMean) -> String {
        let error = share.standardError.map { " ± " + Quantity.fixed(max($0 > 1e-9 ? 1 : 0, 100 * $0), decimals: 0) }
        return Quantity.fixed(100 * share.value, decimals: 0) + "%" + (error ?? "")
    }
}
