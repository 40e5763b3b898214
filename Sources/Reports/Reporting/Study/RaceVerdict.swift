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
    let lines: [StudiedLine]
    /// The first arrival with a time. It supplies the target and the baseline, which all configurations share.
    private let arrival: Arrival

    static func all(of lines: [StudiedLine]) -> [RaceVerdict] {
        lines.grouped(by: \.raceKey).compactMap { group in
            group.compactMap(\.arrival).first { $0.sooner != nil }.map { RaceVerdict(lines: group, arrival: $0) }
        }
    }

    /// The reasons why configurations have no time to the target, each with the configurations that it concerns.
    static func omissions(in lines: [StudiedLine]) -> [String] {
        lines.filter { $0.race?.omission != nil && !$0.wasOnlyTimed }.grouped(by: \.race?.omission).map { group in
            let titles = group.titles(among: lines)
            let some = " for " + titles.prefix(3).joined(separator: "; ") + (titles.count > 3 ? " and others" : "")
            let which = group.count == lines.count ? "" : some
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
        let standings = Standing.all(of: lines)
        guard let best = standings.first else { return [] }
        let studied = standings.filter { !$0.line.isRival }
        if best.outcome == .sooner {
            guard best.line.isRival, let bestStudied = studied.first else { return onWinner(best) }
            // The user has asked about the other algorithms, so their result is given even if the alternative wins.
            guard bestStudied.outcome == .sooner else { return onWinner(best) + onOthers(studied) }
            let isAhead = (best.sooner / bestStudied.sooner).isClear
            return [
                bestStudied.text,
                "\(best.workers) \(isAhead ? "are" : "may be") better still, at \(best.times) sooner.",
            ]
        }
        let undecided = (studied + standings).first { $0.outcome == .undecided }
        let decided = standings.filter { $0.outcome != .undecided }.grouped(by: \.line.isRival)
        let ordered = decided.sorted { !$0[0].line.isRival && $1[0].line.isRival }
        return ordered.flatMap(onOthers) + [undecided?.text].compactMap(\.self)
    }

    /// Whether some configuration with several workers has no time to the target.
    private var hasUnknown: Bool { lines.contains(where: \.lacksArrival) }

    /// The sentences on the configuration that reaches the target first, and on how certain its lead is.
    private func onWinner(_ best: Standing) -> [String] {
        let others = Standing.ranked(lines).dropFirst()
        if hasUnknown || others.contains(where: { $0.isBound && $0.sooner.value > best.sooner.value }) {
            return [best.text, "Configurations whose time to the target is unknown may be better."]
        }
        let runnerUp = others.first { other in
            !other.isBound && (other.sooner.value > best.sooner.value || !(other.sooner / best.sooner).isClear)
        }
        guard let runnerUp else {
            return ["\(best.workers) reach the target first, \(best.times) sooner than one worker."]
        }
        // Unless more workers clearly gain, the answer is the fewer.
        let tied = others.filter {
            $0.outcome == .sooner && $0.line.name == best.line.name && !($0.sooner / best.sooner).isClear
        }
        if let fewest = tied.min(by: { $0.line.workers < $1.line.workers }), fewest.line.workers < best.line.workers {
            return [fewest.text, "\(best.workers) are not clearly better."]
        }
        return [
            best.text,
            "\(runnerUp.workers) may be \(runnerUp.sooner.value > best.sooner.value ? "better" : "as good").",
        ]
    }

    /// The sentence on algorithms that have not won. `standings` has the best first.
    private func onOthers(_ standings: [Standing]) -> [String] {
        guard let best = standings.first else { return [] }
        guard best.outcome == .later else { return [best.text] }
        let names = standings.map(\.line.label)
        let named = lines.filter { $0.workers > 1 && names.contains($0.label) }
        let sharing = lines.filter { $0.workers > 1 && $0.sharesOneModel }
        let isAllSharing = named.count == sharing.count && named.allSatisfy(\.sharesOneModel)
        let subject = isAllSharing ? "Sharing one model is" : names.listed("and") + (names.count > 1 ? " are" : " is")
        let scope = named.contains(where: \.lacksArrival) ? ", as far as it was measured" : ""
        let ofAlgorithm = isAllSharing || names.count > 1 ? " of \(best.line.label)" : ""
        let doubt = best.line.lackedCores ? " (which lacked cores)" : ""
        let workers = (named.count > 1 ? "at best, " : "") + "\(best.line.workers) workers\(ofAlgorithm)\(doubt)"
        let sentence = "\(subject) slower than one worker\(scope): \(workers) take \(best.times) as long."
        return [best.line.isRival ? sentence.asTitle : sentence]
    }

    // MARK: The target

    /// The target, and what the best single worker needs for it.
    var onTarget: String {
        let target = arrival.target
        let baseline = lines.first { $0.name == arrival.baseline }
        // The single worker of a configuration with prescribed delays has none.
        let hasDelays = baseline.map { $0.workers == 1 && $0.race?.own != $0.race?.single } ?? false
        let name = (baseline?.label ?? arrival.baseline) + (hasDelays ? " without its delays" : "")
        let time = arrival.baselineSeconds.map { " and \(Quantity.seconds($0))" } ?? ""
        return "The target is \(target.isGiven ? "" : "a good model: ")a \(target.text(for: lines[0].record)). "
            + "The best single worker (\(name)) needs \(arrival.ofBaseline.text) rows\(time) for it."
            + (target.isShortened == true ? " The budget has shortened the runs behind this target." : "")
    }

    // MARK: The tolerated tau

    /// The sentences on the tolerated tau: the constant delay that doubles the rows needed. Each batch size and each
    /// optimizer has its own, so this gives those of the three best configurations.
    var onTolerances: [String] {
        let ranked = (Standing.ranked(lines).map(\.line) + lines).filter { $0.race?.toleratedDelay != nil }
        return ranked.grouped(by: \.race?.toleratedDelay?.tau).prefix(3).compactMap { onTolerance(of: $0[0]) }
    }

    private func onTolerance(of line: StudiedLine) -> String? {
        guard let tolerated = line.race?.toleratedDelay else { return nil }
        let varied = (line.record.varied ?? [:]).filter {
            ![Setting.batchSize.name, Setting.placement.name].contains($0.key)
        }
        let settings = varied.sorted(by: <).map { " and \($0) \($1)" }.joined()
        let delays = "At batch size \(line.record.settings.batchSize)\(settings), simulated delays"
        if tolerated.isLowerBound { return "\(delays) up to tau = \(tolerated.text) do not double the rows needed." }
        // Fewer workers do not show that tau keeps growing with N. Uneven delays do not harm like a constant one.
        let example = lines.first { line in
            let others = Double(line.workers - 1)
            let hasMean = abs((line.meanTau?.value ?? 0) - others) <= Self.toleranceOfTau * others
            let isEven = Double(line.p99Tau ?? 0) <= (1 + Self.toleranceOfTau) * others + 1
            return line.race?.toleratedDelay == tolerated && others >= tolerated.tau && hasMean && isEven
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
        let lackingSeeds = lines.filter { $0.race?.lacksSeeds == true }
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
        let identity = lines[0].record.identity
        let hasTestFile = arrival.target.isOnTestRows && identity?[.holdOut] == nil && identity?["problem"] == nil
        let errors = lines.compactMap(\.arrival).filter {
            !$0.own.isLowerBound && $0.rowsNeeded.value < Self.manyMoreRows
        }
        .map { $0.rowsNeeded.standardError / $0.rowsNeeded.value }
        guard hasTestFile, errors.contains(where: { $0 > Self.noisyRows }) else { return nil }
        return "The rows needed vary much between seeds. If the test rows are unlike the training rows, "
            + "\(Setting.holdOut) 20% in their place gives a steadier target."
    }

    /// Advice for users who study a linear model on the bundled flights, where sharing a model is slower.
    private var onExample: String? {
        let first = lines[0].record
        let isLinearFlights =
            baseName(first.train.name) == "flights-late.train.libsvm.gz" && first.identity?[.hidden] == nil
        let inPlace = Standing.all(of: lines).filter(\.line.writesInPlace)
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
