// Says which workers reach the target first, and how much staleness the problem tolerates.

import Measurement
import Platform

/// The result of a race: a comparison of the times in which configurations reach the same target loss.
struct RaceVerdict {
    /// With a larger relative error of the rows needed, no usual speed-up can be decided.
    private static let noisyRows = 0.15
    /// A configuration that needs this many times the rows is noisy because of its delays, whatever the test rows are.
    private static let manyMoreRows = 1.5
    /// Within this share of N - 1, the delays of a configuration count as constant.
    private static let toleranceOfTau = 0.1

    /// The configurations in the race. At least one has a time to the target.
    let configs: [StudiedConfig]
    /// That of the first configuration with a speed-up. It supplies the target and the baseline, which all share.
    private let timeToTarget: TimeToTarget

    static func all(of configs: [StudiedConfig]) -> [RaceVerdict] {
        configs.grouped(by: \.raceKey).compactMap { group in
            group.compactMap(\.timeToTarget).first { $0.speedUp != nil }.map {
                RaceVerdict(configs: group, timeToTarget: $0)
            }
        }
    }

    /// The reasons why configurations have no time to the target, each with the configurations that it concerns.
    static func omissions(in configs: [StudiedConfig]) -> [String] {
        configs.filter { $0.race?.omission != nil && !$0.wasOnlyTimed }.grouped(by: \.race?.omission).map { group in
            let titles = group.titles(among: configs)
            let some = " for " + titles.prefix(3).joined(separator: "; ") + (titles.count > 3 ? " and others" : "")
            let which = group.count == configs.count ? "" : some
            return "The time to a good model is unknown\(which): \(group[0].race?.omission ?? "")."
        }
    }

    /// All that the race has shown.
    var sentences: [String] { conclusions + [onTarget] }

    /// The answer, the tolerated tau, and what to try next.
    var conclusions: [String] { (answer.isEmpty ? [] : [answer.joined(separator: " ")]) + onTolerances + advice }

    // MARK: The answer

    /// What is decided, and then what is not. Empty if no configuration with several workers has a time to the target.
    var answer: [String] {
        let standings = Standing.all(of: configs)
        guard let best = standings.first else { return [] }
        let studied = standings.filter { !$0.config.isAlternative }
        if best.outcome == .sooner {
            guard best.config.isAlternative, let bestStudied = studied.first else { return onWinner(best) }
            // The user has asked about the other algorithms, so their result is given even if the alternative wins.
            guard bestStudied.outcome == .sooner else { return onWinner(best) + onOthers(studied) }
            let isAhead = (best.speedUp / bestStudied.speedUp).isClear
            return [
                bestStudied.text,
                "\(best.workers) \(isAhead ? "are" : "may be") better still, at \(best.times) sooner.",
            ]
        }
        let undecided = (studied + standings).first { $0.outcome == .undecided }
        let decided = standings.filter { $0.outcome != .undecided }.grouped(by: \.config.isAlternative)
        let ordered = decided.sorted { !$0[0].config.isAlternative && $1[0].config.isAlternative }
        return ordered.flatMap(onOthers) + [undecided?.text].compactMap(\.self)
    }

    /// Whether some configuration with several workers has no time to the target.
    private var hasUnknown: Bool { configs.contains(where: \.lacksTimeToTarget) }

    /// The sentences on the configuration that reaches the target first, and on how certain its lead is.
    private func onWinner(_ best: Standing) -> [String] {
        let others = Standing.ranked(configs).dropFirst()
        if hasUnknown || others.contains(where: { $0.isBound && $0.speedUp.value > best.speedUp.value }) {
            return [best.text, "Configurations whose time to the target is unknown may be better."]
        }
        let runnerUp = others.first { other in
            !other.isBound && (other.speedUp.value > best.speedUp.value || !(other.speedUp / best.speedUp).isClear)
        }
        guard let runnerUp else {
            return ["\(best.workers) reach the target first, \(best.times) sooner than one worker."]
        }
        // Unless more workers clearly gain, the answer is the fewer.
        let tied = others.filter {
            $0.outcome == .sooner && $0.config.name == best.config.name && !($0.speedUp / best.speedUp).isClear
        }
        if let fewest = tied.min(by: { $0.config.workers < $1.config.workers }),
            fewest.config.workers < best.config.workers
        {
            return [fewest.text, "\(best.workers) are not clearly better."]
        }
        return [
            best.text,
            "\(runnerUp.workers) may be \(runnerUp.speedUp.value > best.speedUp.value ? "better" : "as good").",
        ]
    }

    /// The sentence on algorithms that have not won. `standings` has the best first.
    private func onOthers(_ standings: [Standing]) -> [String] {
        guard let best = standings.first else { return [] }
        guard best.outcome == .later else { return [best.text] }
        let names = standings.map(\.config.label)
        let named = configs.filter { $0.workers > 1 && names.contains($0.label) }
        let sharing = configs.filter { $0.workers > 1 && $0.sharesOneModel }
        let isAllSharing = named.count == sharing.count && named.allSatisfy(\.sharesOneModel)
        let subject = isAllSharing ? "Sharing one model is" : names.listed("and") + (names.count > 1 ? " are" : " is")
        let scope = named.contains(where: \.lacksTimeToTarget) ? ", as far as it was measured" : ""
        let ofAlgorithm = isAllSharing || names.count > 1 ? " of \(best.config.label)" : ""
        let doubt = best.config.lackedCores ? " (which lacked cores)" : ""
        let workers = (named.count > 1 ? "at best, " : "") + "\(best.config.workers) workers\(ofAlgorithm)\(doubt)"
        let sentence = "\(subject) slower than one worker\(scope): \(workers) take \(best.times) as long."
        return [best.config.isAlternative ? sentence.asTitle : sentence]
    }

    // MARK: The target

    /// The target, and what the best single worker needs for it.
    var onTarget: String {
        let target = timeToTarget.target
        let baseline = configs.first { $0.name == timeToTarget.baseline }
        // The single worker of a configuration with prescribed delays has none.
        let hasDelays = baseline.map { $0.workers == 1 && $0.race?.own != $0.race?.single } ?? false
        let name = (baseline?.label ?? timeToTarget.baseline) + (hasDelays ? " without its delays" : "")
        let time = timeToTarget.baselineSeconds.map { " and \(Quantity.seconds($0))" } ?? ""
        return "The target is \(target.isGiven ? "" : "a good model: ")a \(target.text(for: configs[0].record)). "
            + "The best single worker (\(name)) needs \(timeToTarget.ofBaseline.text) rows\(time) for it."
            + (target.isShortened == true ? " The budget has shortened the runs behind this target." : "")
    }

    // MARK: The tolerated tau

    /// The sentences on the tolerated tau: the constant delay that doubles the rows needed. Each batch size and each
    /// optimizer has its own, so this gives those of the three best configurations.
    var onTolerances: [String] {
        let ranked = (Standing.ranked(configs).map(\.config) + configs).filter { $0.race?.toleratedDelay != nil }
        return ranked.grouped(by: \.race?.toleratedDelay?.tau).prefix(3).compactMap { onTolerance(of: $0[0]) }
    }

    private func onTolerance(of config: StudiedConfig) -> String? {
        guard let tolerated = config.race?.toleratedDelay else { return nil }
        let varied = (config.record.varied ?? [:]).filter {
            ![Setting.batchSize.name, Setting.placement.name].contains($0.key)
        }
        let settings = varied.sorted(by: <).map { " and \($0) \($1)" }.joined()
        let delays = "At batch size \(config.record.settings.batchSize)\(settings), simulated delays"
        if tolerated.isLowerBound { return "\(delays) up to tau = \(tolerated.text) do not double the rows needed." }
        // Fewer workers do not show that tau keeps growing with N. Uneven delays do not harm like a constant one.
        let example = configs.first { config in
            let others = Double(config.workers - 1)
            let hasMean = abs((config.meanTau?.value ?? 0) - others) <= Self.toleranceOfTau * others
            let isEven = Double(config.p99Tau ?? 0) <= (1 + Self.toleranceOfTau) * others + 1
            return config.race?.toleratedDelay == tolerated && others >= tolerated.tau && hasMean && isEven
        }
        let count = Quantity.rounded(max(10, tolerated.tau + 1), digits: 2)
        let near = tolerated.tau < 9 ? Quantity.fixed(tolerated.tau + 1, decimals: 0) : count
        let workers = example.map { "; \($0.name) has that tau near N = \(near)" } ?? ""
        let about = tolerated.standardError == nil ? "about " : ""
        return "\(delays) of \(about)tau = \(tolerated.text) double the rows needed\(workers)."
    }

    // MARK: What to try next

    private var advice: [String] { [onSeeds, onTestRows, onExample].compactMap(\.self) }

    private var onSeeds: String? {
        let lackingSeeds = configs.filter { $0.race?.lacksSeeds == true }
        guard let made = lackingSeeds.compactMap(\.race?.own?.seeds).min(),
            let chosen = lackingSeeds.compactMap(\.race?.chosenSeeds).max()
        else { return nil }
        let error = LossPercent.percent(RaceResult.wantedError)
        return "The study ended early, so some of the rows needed rest on \(made) seeds. "
            + "An error of \(error) needs up to \(chosen) seeds, and a larger \(Setting("budget"))."
    }

    /// Test rows that differ from the training rows make the loss of a trial noisy. The study cannot tell whether they
    /// do, so this is only a suggestion.
    private var onTestRows: String? {
        let identity = configs[0].record.identity
        let hasTestFile = timeToTarget.target.isOnTestRows && identity?[.holdOut] == nil && identity?["problem"] == nil
        let errors = configs.compactMap(\.timeToTarget).filter {
            !$0.own.isLowerBound && $0.rowsNeeded.value < Self.manyMoreRows
        }
        .map { $0.rowsNeeded.standardError / $0.rowsNeeded.value }
        guard hasTestFile, errors.contains(where: { $0 > Self.noisyRows }) else { return nil }
        return "The rows needed vary much between seeds. If the test rows are unlike the training rows, "
            + "\(Setting.holdOut) 20% in their place gives a steadier target."
    }

    /// Advice for users who study a linear model on the bundled flights, where sharing a model is slower.
    private var onExample: String? {
        let first = configs[0].record
        let isLinearFlights =
            baseName(first.train.name) == "flights-late.train.libsvm.gz" && first.identity?[.hidden] == nil
        let inPlace = Standing.all(of: configs).filter(\.config.writesInPlace)
        guard isLinearFlights, inPlace.first?.outcome == .later else { return nil }
        return "This linear model is the worst case for sharing: its updates are tiny, and write the same weights. "
            + "To see workers pay, study the default network: leave out \(Setting.hidden) none."
    }
}

extension RaceTarget {
    /// A phrase such as `test loss of 0.3402`, in the unit of the tables of `run`.
    func text(for run: RunRecord) -> String {
        let first = run.points[0]
        // The loss of ratings is proportional to the square of their RMSE.
        let value = first.rmse.map { "RMSE of \(Quantity.number($0 * (loss / first.loss).squareRoot()))" }
        return (isOnTestRows ? "test " : "training ") + (value ?? "loss of \(Quantity.number(loss))")
            + (isSample ? ", on a sample of the rows" : "")
    }
}
