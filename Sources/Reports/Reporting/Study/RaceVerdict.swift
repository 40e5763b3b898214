// Says which workers reach the target first, and how much staleness the problem tolerates.

import Measurement
import Platform

/// The result of a race: a comparison of the times in which configurations reach the same target loss.
struct RaceVerdict {
    /// With a larger relative error of the rows needed, no usual speed-up can be decided.
    private static let noisyRows = 0.15
    /// A configuration that needs this many times the rows is noisy because of its delays, whatever the test rows are.
    private static let manyMoreRows = 1.5
    /// Delays count as constant if their mean and their 99th percentile are within about this share of N - 1.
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
            let named = " for " + (titles.prefix(3) + (titles.count > 3 ? ["others"] : [])).listed("and for")
            let which = group.count == configs.count(where: { !$0.wasOnlyTimed }) ? "" : named
            return "The time to a good model is unknown\(which): \(group[0].race?.omission ?? "")."
        }
    }

    /// All that the race has shown.
    var sentences: [String] {
        (answer.isEmpty ? [] : [answer.joined(separator: " ")]) + hints + [onSeeds, onTarget].compactMap(\.self)
    }

    /// The tolerated tau, and what to try next.
    var hints: [String] { onTolerances + [onTestRows, onExample].compactMap(\.self) }

    // MARK: The answer

    /// What is decided, and then what is not. Empty if no configuration with several workers has a time to the target.
    var answer: [String] {
        let standings = Standing.all(of: configs)
        guard let best = standings.first else { return [] }
        let studied = standings.filter { !$0.config.isAlternative }
        if best.outcome == .sooner {
            guard best.config.isAlternative, let bestStudied = studied.first else { return onWinner(best) }
            // The user has asked about the other algorithms, so their result is given even if the alternative wins.
            guard bestStudied.outcome == .sooner else { return onWinner(best) + onLosers(studied) }
            let isAhead = (best.speedUp / bestStudied.speedUp).isClear
            return [
                bestStudied.text,
                "\(best.workers) \(isAhead ? "are" : "may be") better still, at \(best.times) sooner.",
            ]
        }
        // No algorithm beats one worker. The user's algorithms come before the alternatives.
        let undecided = (studied + standings).first { $0.outcome == .undecided }
        let decided = standings.filter { $0.outcome != .undecided }
        let ofStudied = onLosers(decided.filter { !$0.config.isAlternative })
        return ofStudied + onLosers(decided.filter(\.config.isAlternative)) + [undecided?.text].compactMap(\.self)
    }

    /// The sentences on the configuration that reaches the target first, and on how certain its lead is.
    private func onWinner(_ best: Standing) -> [String] {
        let others = Standing.ranked(configs).dropFirst()
        let hasHigherBound = others.contains { $0.missedTarget && $0.speedUp.value > best.speedUp.value }
        if configs.contains(where: \.lacksTimeToTarget) || hasHigherBound {
            return [best.text, "Configurations whose time to the target is unknown may be better."]
        }
        func isTied(_ other: Standing) -> Bool { !(other.speedUp / best.speedUp).isClear }
        // An uncertain speed-up ranks below a clear one, so it can be the higher one.
        let runnerUp = others.first { !$0.missedTarget && ($0.speedUp.value > best.speedUp.value || isTied($0)) }
        guard let runnerUp else {
            return ["\(best.workers) reach the target first, \(best.times) sooner than one worker."]
        }
        // Among tied worker counts of the best algorithm, recommend the smallest.
        let tied = others.filter { $0.outcome == .sooner && $0.config.name == best.config.name && isTied($0) }
        let fewest = tied.min { $0.config.workers < $1.config.workers }
        if let fewest, fewest.config.workers < best.config.workers {
            return [fewest.text, "\(best.workers) are not clearly better."]
        }
        return [
            best.text,
            "\(runnerUp.workers) may be \(runnerUp.speedUp.value > best.speedUp.value ? "better" : "as good").",
        ]
    }

    /// The sentence on algorithms that have not won. `standings` has the best first.
    private func onLosers(_ standings: [Standing]) -> [String] {
        guard let best = standings.first else { return [] }
        guard best.outcome == .later else { return [best.text] }
        let names = standings.map(\.config.label)
        let named = configs.filter { $0.workers > 1 && names.contains($0.label) }
        let sharing = configs.filter { $0.workers > 1 && $0.sharesOneModel }
        // If the losers are exactly the algorithms that share one model, the sentence names this common trait.
        let isAllSharing = named.count == sharing.count && named.allSatisfy(\.sharesOneModel)
        let verb = names.count > 1 ? " are" : " is"
        let subject = isAllSharing ? "Sharing one model is" : names.listed("and") + verb
        let scope = named.contains(where: \.lacksTimeToTarget) ? ", as far as it was measured" : ""
        let ofAlgorithm = isAllSharing || names.count > 1 ? " of \(best.config.label)" : ""
        let doubt = best.config.lackedCores ? " (which lacked cores)" : ""
        let workers = (named.count > 1 ? "at best, " : "") + "\(best.config.workers) workers\(ofAlgorithm)\(doubt)"
        return ["\(subject) slower than one worker\(scope): \(workers) take \(best.times) as long."]
    }

    // MARK: The target

    /// The line above the table of gains.
    var heading: String { "Against the best single worker, to a \(timeToTarget.target.text(for: configs[0].record)):" }

    /// The target, and what the best single worker needs for it.
    var onTarget: String {
        let target = timeToTarget.target
        let baseline = configs.first { $0.name == timeToTarget.baseline }
        // An algorithm such as `delayed-sgd` has delays even with one worker, but the baseline runs without them.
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
        // Look for an algorithm whose tau is a constant N - 1, and reaches the tolerated tau. Fewer workers would not
        // show that tau keeps growing with N, and uneven delays do not harm like a constant one.
        let example = configs.first { candidate in
            let others = Double(candidate.workers - 1)
            let hasMean = abs((candidate.meanTau?.value ?? 0) - others) <= Self.toleranceOfTau * others
            let isEven = Double(candidate.p99Tau ?? 0) <= (1 + Self.toleranceOfTau) * others + 1
            return candidate.race?.toleratedDelay == tolerated && others >= tolerated.tau && hasMean && isEven
        }
        // N = tau + 1, as a whole number with at most two significant digits.
        let twoDigits = Quantity.rounded(max(10, tolerated.tau + 1), digits: 2)
        let near = tolerated.tau < 9 ? Quantity.fixed(tolerated.tau + 1, decimals: 0) : twoDigits
        let workers = example.map { "; \($0.name) has that tau near N = \(near)" } ?? ""
        let about = tolerated.standardError == nil ? "about " : ""
        return "\(delays) of \(about)tau = \(tolerated.text) double the rows needed\(workers)."
    }

    // MARK: What to try next

    var onSeeds: String? {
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
        let isBuiltInModel = identity?["problem"] == nil
        let hasTestFile = timeToTarget.target.isOnTestRows && identity?[.holdOut] == nil && isBuiltInModel
        let rowsNeeded = configs.compactMap(\.timeToTarget).filter { !$0.own.isLowerBound }.map(\.rowsNeeded)
        let errors = rowsNeeded.filter { $0.value < Self.manyMoreRows }.map { $0.standardError / $0.value }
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
            + "To see workers pay, study the default network: relaxed staleness."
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
