// Orders the runs that measure the distributions of tau. One thread uses this code.

/// The first work of a study. A good model needs few updates, but the tail of a distribution needs many. So each
/// asynchronous configuration gets a run that only measures tau: untuned, and without evaluations.
struct TauRuns {
    /// The updates that a run wants. Its 99.9th percentile then rests on 100 of them.
    static let updates = 100_000.0
    private static let shareOfBudget = 0.25

    let configs: [Config]
    let ledger: Ledger

    /// Divides the time equally among the configurations. What a quick one does not need goes to the slower ones.
    /// `reservedSeconds` is the part of the budget that the long runs and their tuning need.
    func make(reservedSeconds: Double) throws {
        // Counted lengths must be those of an undisturbed study, so finished configurations keep their share.
        let measured = configs.filter { $0.plan.rowsOfTauRun != nil && ($0.plan.isVirtual || $0.progress.lacksRuns) }
        let quickestFirst = measured.sorted {
            seconds(of: $0, rows: wantedRows(of: $0)) < seconds(of: $1, rows: wantedRows(of: $1))
        }
        var secondsLeft = min(Self.shareOfBudget * ledger.budget, ledger.budget - reservedSeconds)
        // A run that takes far longer than predicted must not leave the later ones without a distribution.
        let leastSeconds = secondsLeft / Double(2 * measured.count)
        for (position, config) in quickestFirst.enumerated() {
            let share = max(leastSeconds, secondsLeft / Double(measured.count - position))
            guard let rows = rows(of: config, within: share) else { continue }
            let before = ledger.secondsUsed
            try ledger.attempt { try ledger.trials.measureTau(of: config, rows: rows) }
            secondsLeft -= config.plan.isVirtual ? seconds(of: config, rows: rows) : ledger.secondsUsed - before
        }
    }

    /// The rows of `updates` updates, or of a long run if that has more.
    private func wantedRows(of config: Config) -> Double { max(config.plan.rowsOfTauRun ?? 0, config.rows) }

    /// The time of the runs of all seeds.
    private func seconds(of config: Config, rows: Double) -> Double {
        Double(config.plan.runCount) * ledger.estimates(for: config).secondsOfRun(config, rows: rows)
    }

    /// The rows of each seed's run; nil if so few fit that the long run will give the better distribution.
    private func rows(of config: Config, within seconds: Double) -> Double? {
        let pace = ledger.estimates(for: config).paceOfRuns(config)
        let fitting = (seconds / Double(config.plan.runCount) - pace.secondsPerRun) / pace.secondsPerRow
        return fitting >= config.rows ? min(fitting, wantedRows(of: config)) : nil
    }
}
