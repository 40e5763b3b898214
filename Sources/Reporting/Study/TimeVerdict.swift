// Explains in sentences what the control runs of one series have shown.

import Measurement
import Platform

/// Where the time of workers on one shared model went, why, and what helps. Errors are standard errors over the rounds
/// of all seeds.
struct TimeVerdict {
    /// A part of the run time is mentioned only if it has at least this share.
    private static let smallestShare = 0.05
    /// A remedy reaches the run's loss if its own is higher by at most this share.
    private static let lossTolerance = 0.01

    let series: StudiedSeries
    /// The control runs of each seed. Never empty.
    private let controls: [RunRecord.Controls]

    /// Nil if the series has no control runs.
    init?(_ series: StudiedSeries) {
        self.series = series
        controls = series.runs.compactMap(\.controls).filter { $0.sharedSeconds > 0 }
        if controls.isEmpty { return nil }
    }

    /// The mean times over all rounds.
    var mean: RunRecord.Controls {
        RunRecord.Controls(rounds: controls.flatMap(\.allRounds), runSeconds: .mean(of: controls.map(\.runSeconds)))
    }

    /// Where the time went, and why. `wasBusy` says whether other programs kept the machine busy during any run of
    /// the study. The control runs do not measure that themselves.
    func sentences(wasBusy: Bool) -> [String] {
        if wasBusy { return ["The machine was too busy to explain the run time of \(series.name)."] }
        return [onShares, onCause, trial?.failure].compactMap(\.self)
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
        return "Time of \(series.title): \(named.joined(separator: ", "))."
            + (omitted.map { " Controls with private models were left out: they need \(Quantity.bytes($0))." } ?? "")
    }

    /// Names the narrowest suspect whose removal clearly helped, and saved most of the time. Nil if none was tested.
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

    /// The sentence that offers an algorithm which is clearly faster and reaches the run's loss; nil if there is none.
    var remedy: String? {
        guard let trial, trial.failure == nil else { return nil }
        let gain = "\(Quantity.shortest(trial.gain.value, digits: 2)) times sooner than \(series.title)"
        let updatesPerRow = series.runs[0].updatesPerSecond / series.runs[0].samplesPerSecond
        let alone = series.rowsPerSecondAlone?.value ?? 1 / (updatesPerRow * mean.aloneSeconds)
        let speedUp = trial.updatesPerSecond / updatesPerRow / alone
        return "Remedy: \(trial.algorithm) reaches the same loss \(gain). Its speed-up is "
            + Quantity.shortest(speedUp, digits: 2) + (speedUp < 0.95 ? ", so one worker is still faster." : ".")
    }

    /// What the trials of a possible remedy have shown.
    private struct Trial {
        let algorithm: String
        let gain: MeanRatio
        let updatesPerSecond: Double
        /// The sentence on why the algorithm is no remedy; nil if it is one.
        let failure: String?
    }

    private var trial: Trial? {
        let remedies = controls.compactMap(\.remedy)
        let trials = remedies.filter { $0.algorithm == remedies[0].algorithm }
        // Records of earlier versions have no gains, because their trials had no control.
        guard let gain = MeanRatio(trials.flatMap { $0.gains ?? [] }), let interval = gain.interval else { return nil }
        let speed =
            "\(trials[0].algorithm) has \(Quantity.estimate(gain.value, gain.standardError)) times the rows per second"
        let reason =
            interval.lowerBound > 1 ? doubt(aboutLosses: trials.flatMap { $0.losses ?? [] }) : "that is undecided"
        return Trial(
            algorithm: trials[0].algorithm, gain: gain, updatesPerSecond: .mean(of: trials.map(\.updatesPerSecond)),
            failure: reason.map { "No remedy: \(speed), but \($0)." })
    }

    /// Why these final losses do not show that an algorithm reaches the run's loss; nil if they do.
    private func doubt(aboutLosses losses: [Double]) -> String? {
        guard let loss = SampleMean(losses), let usual = series.loss, !series.hasStopped else {
            return "its trials were too short to compare the loss"
        }
        if loss.value <= usual + Self.lossTolerance * abs(usual) { return nil }
        return "it ends at loss \(Quantity.estimate(loss.value, loss.standardError)) against \(Quantity.number(usual))"
    }

    /// A share such as `64% ± 2`.
    private static func percent(_ share: SampleMean) -> String {
        let error = share.standardError.map { " ± " + Quantity.fixed(max($0 > 1e-9 ? 1 : 0, 100 * $0), decimals: 0) }
        return Quantity.fixed(100 * share.value, decimals: 0) + "%" + (error ?? "")
    }
}
