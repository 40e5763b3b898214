import Datasets
import Objectives
import Platform
import Testing

@testable import Training

/// The tables in the articles show the facts of the algorithms, and the facts match what the algorithms accept.
@Suite struct AlgorithmTableTests {
    @Test func `the table of what works with what says which runs are accepted`() throws {
        let own = HostedProblem(
            .init(name: "own", start: [Float](repeating: 0, count: 600), rowCount: 4_096), queue: RequestQueue())
        let features = [
            "all clocks", "own models", "`--codec`", "`--faults`", "`--collective`", "`--overlap`", "`--optimizer`",
        ]
        var rows: [[String]] = []
        for type in Algorithm.builtIn {
            let facts = type.facts
            let trainsOwn =
                (try? TrainingRun.check(
                    problem: own, workers: 4, evaluators: 1, options: TrainingOptions(Algorithm(type)))) != nil
            let marks = [
                facts.canUse(.clock), trainsOwn,
                facts.canUse(.codec), facts.canUse(.faults), facts.canUse(.collective), facts.canUse(.overlap),
                facts.canUse(.optimizer),
            ]
            let taken: [String] = features.indices.filter { marks[$0] }.map { features[$0] }
            let text = taken.isEmpty ? "only the native clock and built-in models" : taken.joined(separator: ", ")
            if let index = rows.firstIndex(where: { $0[1] == text }) {
                rows[index][0] += ", `\(facts.name)`"
            } else {
                rows.append(["`\(facts.name)`", text])
            }
        }
        try GeneratedTable(article: "Support", name: "support", header: ["algorithms", "take"], rows: rows).check()
    }

    @Test func `the table of optimizers has all of them, and each takes the defaults of its facts`() throws {
        let all = OptimizerKind.builtIn.map(\.facts)
        var described: Set<String> = []
        let rows = all.map { facts in
            let settings = facts.settings.map(Self.cells).map {
                described.insert($0[0]).inserted ? $0.joined(separator: ": ") : $0[0]
            }
            return ["`\(facts.name)`", facts.summary, settings.joined(separator: "; ")]
        }
        try GeneratedTable(
            article: "Optimizers", name: "optimizers", header: ["optimizer", "a step", "settings"], rows: rows
        ).check()
        for facts in all {
            let settings = facts.settings.compactMap { setting in setting.standard.map { "\(setting.key)=\($0)" } }
            let text = "\(facts.name):" + settings.joined(separator: ",")
            #expect(try OptimizerConfiguration(parsing: text).description == text)
        }
    }

    /// The setting with its default, and its description.
    private static func cells(_ setting: SettingFacts) -> [String] {
        ["`\(setting.key)\(setting.standard.map { "=\($0)" } ?? "")`", setting.summary]
    }

    @Test func `every algorithm takes the defaults of its facts and no other setting, and names are unlike`() throws {
        let rows = try SparseDataset(featureCount: 3, rows: (0..<64).map { (1, [(UInt32($0 % 3), Float(1))]) })
        let problem = LinearProblem(objective: LinearObjective(), train: rows)
        func check(_ type: any TrainingAlgorithm.Type, _ settings: String) throws {
            try TrainingRun.check(
                problem: problem, workers: 4, evaluators: 1,
                options: TrainingOptions(Algorithm(type, settings: settings)))
        }
        for type in Algorithm.builtIn {
            for setting in type.facts.settings {
                if let standard = setting.standard { try check(type, "\(setting.key)=\(standard)") }
            }
            #expect(throws: InputError.self, "\(type.facts.name)") { try check(type, "no-such-setting=1") }
        }
        #expect(Set(Algorithm.builtIn.map { $0.facts.name }).count == Algorithm.builtIn.count)
    }
}
