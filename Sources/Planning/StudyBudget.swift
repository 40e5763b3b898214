// Fits the runs of `relaxed staleness` into its time budget. The main thread uses this code.

internal import Experiments
internal import Measurement
internal import Platform
internal import Reporting
internal import Training

/// Estimates how long a study takes, and divides the budget among its runs.
struct StudyBudget {
    /// The default budget for each point of a sweep.
    static let usualSeconds = 60.0
    /// The share of the budget that training may take. The rest is for evaluations, control runs and ordering the rows.
    private static let shareOfTraining = 0.5

    let seconds: Double
    /// The runs of each algorithm and N, one for each seed.
    private let series: [[PreparedRun]]
    /// Whether the length of each series is a default, which the budget may shorten.
    private let mayShorten: [Bool]
    /// The estimated times of each series.
    private var times: [EpochTimes]

    init(seconds: Double, for series: [ExperimentPlan.Series]) {
        self.seconds = seconds
        self.series = series.map(\.runs)
        mayShorten = series.map { $0.loaded.mayShorten($0.runs[0]) }
        times = self.series.map { EpochTimes(slowestFor: $0[0].problem, batchSize: $0[0].options.batchSize) }
    }

    /// Whether the budget can change anything.
    var hasEffect: Bool { mayShorten.contains(true) || series.contains { $0[0].study?.pairCounts.isEmpty == false } }

    /// Returns how to shorten the runs; nil if they fit.
    ///
    /// Most studies fit even at the slowest plausible speed. Otherwise trials measure the speed. A pause of the machine
    /// can spoil a short trial, so a longer one must confirm that the study does not fit.
    mutating func findShortening(stop: StopRequest) -> ChosenDefaults.Shortening? {
        guard mayShorten.contains(true) else { return nil }
        for trialSeconds in [0.005, max(0.01, 0.02 * seconds / Double(series.count))] {
            if fits(epochs: .max) || stop.isRequested { return nil }
            for (index, runs) in series.enumerated() where runs[0].needs.mayBeTimed {
                times[index] = (try? runs[0].timeEpochs(in: trialSeconds, stop: stop)) ?? times[index]
            }
        }
        if fits(epochs: .max) || stop.isRequested { return nil }
        let most = series.map { $0[0].options.epochs }.max() ?? 1
        if let epochs = (1...most).last(where: fits) { return ChosenDefaults.Shortening(epochs: epochs) }
        // All runs get the same share of an epoch. With the same time, faster runs would train on more rows.
        let needed = (trainingSeconds(ofShortened: true, epochs: 1) / secondsForShortenedRuns).rounded(.up)
        let limits = series.map {
            $0[0].problem.mostEpochParts(workers: $0[0].workers, batchSize: $0[0].options.batchSize)
        }
        let parts = limits.reduce(Int(min(1e9, needed)), min)
        return ChosenDefaults.Shortening(epochs: 1, epochParts: parts > 1 ? parts : nil)
    }

    /// The time for the extra runs that follow one run of series `index`. Each series gets a share of the budget in
    /// proportion to its work.
    func secondsForStudy(of index: Int) -> Double {
        let share = secondsPerEpoch(of: index) / series.indices.map(secondsPerEpoch).reduce(0, +)
        let ofExtraRuns = 1 - times[index].own / times[index].withPairs(pairs(of: index))
        return 0.8 * seconds * share * max(0.5, ofExtraRuns) / Double(series[index].count)
    }

    private func pairs(of index: Int) -> Int { series[index][0].study?.pairCounts.first ?? 0 }

    /// The time of an epoch in all runs of a series, and in their first pairs.
    private func secondsPerEpoch(of index: Int) -> Double {
        Double(series[index].count) * times[index].withPairs(pairs(of: index))
    }

    private func trainingSeconds(ofShortened isShortened: Bool, epochs: Int) -> Double {
        series.indices.filter { mayShorten[$0] == isShortened }.reduce(0) { sum, index in
            sum + secondsPerEpoch(of: index) * Double(min(epochs, series[index][0].options.epochs))
        }
    }

    /// The time that the other runs leave. If these take the whole budget, the shortened ones still get a tenth.
    private var secondsForShortenedRuns: Double {
        max(0.1 * seconds, Self.shareOfTraining * seconds - trainingSeconds(ofShortened: false, epochs: .max))
    }

    private func fits(epochs: Int) -> Bool {
        trainingSeconds(ofShortened: true, epochs: epochs) <= secondsForShortenedRuns
    }
}

extension LoadedVariant {
    /// Whether the user has left the length of `run` open, and a trial can time it.
    func mayShorten(_ run: PreparedRun) -> Bool {
        request.hasOpenLength && run.needs.mayBeTimed && !run.options.algorithm.facts.takesRounds
    }
}

extension VariantRequest {
    /// Whether this is a study in real time whose length the user has not given.
    var hasOpenLength: Bool {
        purpose == .staleness && clock == .native && epochs == nil && commonOptions.steps == nil
            && commonOptions.rounds == nil && commonOptions.maxSeconds == nil
    }
}

extension ChosenDefaults.Shortening {
    var note: String {
        let length = part.map { "\($0) of its first epoch" } ?? Quantity.plural(epochs, "epoch")
        return "to fit \(Setting("budget")), each run trains for at most \(length); \(Setting.epochs) sets the length"
    }
}
