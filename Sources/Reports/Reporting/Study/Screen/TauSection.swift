// Writes the section of a study's output on the distribution of tau.

import Measurement
import Platform

/// A heading that describes the data, the table of tau, and the remarks on it.
struct TauSection {
    /// The recorded values that tell whether a straggler or a padded gradient was as slow as requested.
    private static let slowdownNames = ["stragglerFactor", "stragglerIsInexact", "paddedGradientSeconds"]

    /// There is at least one.
    let records: [RunRecord]
    let configs: [StudiedConfig]

    var text: String {
        Paragraphs.wrapped(["Staleness tau on \(setup):"]) + TauTable(configs).short + remarks.wrapped()
    }

    /// The data, the model, and the settings that the study may have chosen.
    private var setup: String {
        var parts = [data, records.map(\.settings.objective).distinct.listed("and")]
        if let batchSizes { parts.append(batchSizes) }
        if records.allSatisfy(\.isSimulated) { parts.append("times and tau are simulated, on the virtual clock") }
        return parts.joined(separator: "; ")
    }

    private var data: String {
        let run = records[0]
        let training = "\(baseName(run.train.name)): \(Quantity.grouped(run.train.rows)) rows"
        guard let holdOut = run.identity?[.holdOut], let test = run.test else { return training }
        let manner = holdOut.hasSuffix("%") ? " at random" : ""
        return "\(training), and \(Quantity.grouped(test.rows)) held out\(manner) for testing"
    }

    /// The batch size of each algorithm; nil if all of them are swept, and so appear in the table.
    private var batchSizes: String? {
        let unswept = configs.filter { $0.record.varied?[Setting.batchSize.name] == nil }
        let algorithms = unswept.grouped(by: \.label).map { $0[0] }
        let bySize = algorithms.grouped(by: \.record.settings.batchSize)
        if bySize.isEmpty { return nil }
        let sizes = bySize.map { group -> String in
            let size = "\(group[0].record.settings.batchSize)"
            return bySize.count == 1 ? size : "\(size) for \(group.map(\.label).listed("and"))"
        }
        return "batch size " + sizes.joined(separator: ", ")
    }

    private var remarks: String {
        let withOtherCounts = records.filter { $0.staleness.counts != .staleness }
        return [
            TrainingTables.remarks(on: withOtherCounts), inexactSlowdowns, StalenessRemarks.onTau(of: records),
            StalenessRemarks.batchSizes(of: records),
        ].joined()
    }

    /// The remarks that a straggler or a padded gradient was not as slow as requested, at each algorithm's largest N.
    private var inexactSlowdowns: String {
        let withTau = configs.filter { $0.runs.contains { $0.staleness.counts != .mergeDelay } }
        let atLargestN = withTau.grouped(by: \.name).compactMap(\.last)
        return atLargestN.flatMap { config -> [String] in
            let remarks = config.record.allFigures.filter { $0.isRemark && Self.slowdownNames.contains($0.name) }
            return remarks.compactMap(\.text).map { "\(config.title): \(TrainingTables.text($0))\n" }
        }.joined()
    }
}
