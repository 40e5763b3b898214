import Datasets
import Objectives
import Platform
import Testing

@testable import Training

/// The table in the article shows the facts of the algorithms, and the facts match what the algorithms accept.
@Suite struct AlgorithmTableTests {
    @Test func `the table of algorithms has all of them, as their facts say`() throws {
        let all = Algorithm.builtIn.flatMap { $0.facts.settings.map(Self.cells) }
        var shared: [[String]] = []
        for setting in all where all.count(where: { $0 == setting }) > 1 && !shared.contains(setting) {
            shared.append(setting)
        }
        let owned = shared.map { setting in
            let owners = Algorithm.builtIn.map { $0.facts }.filter { $0.settings.map(Self.cells).contains(setting) }
            return setting + [owners.map { "`\($0.name)`" }.joined(separator: ", ")]
        }
        try GeneratedTable(
            article: "Algorithms", name: "algorithms", header: ["`--algorithm`", "does", "settings", "book"],
            rows: Algorithm.builtIn.map { type in
                let facts = type.facts
                let settings = facts.settings.map(Self.cells).map {
                    shared.contains($0) ? $0[0] : $0.joined(separator: ": ")
                }
                return ["`\(facts.name)`", facts.summary, settings.joined(separator: "; "), facts.section]
            }
        ).check()
        try GeneratedTable(
            article: "Algorithms", name: "shared settings", header: ["setting", "means", "for"], rows: owned
        )
        .check()
    }

    @Test func `the table of what works with what says which runs are accepted`() throws {
        let own = HostedProblem(
            .init(name: "own", start: [Float](repeating: 0, count: 600), rowCount: 4_096), queue: RequestQueue())
        let rows = Algorithm.builtIn.map { type in
            let facts = type.facts
            let trainsOwn =
                (try? TrainingRun.check(
                    problem: own, workers: 4, evaluators: 1, options: TrainingOptions(Algorithm(type)))) != nil
            let marks = [
                facts.canUse(.clock), facts.canUse(.clock), trainsOwn,
                facts.canUse(.codec), facts.canUse(.faults), facts.canUse(.collective), facts.canUse(.overlap),
                facts.canUse(.optimizer),
            ]
            return ["`\(facts.name)`"] + marks.map { $0 ? "yes" : "" }
        }
        let header = [
            "algorithm", "modelled clocks", "MPI", "own model", "`--codec`", "`--faults`", "`--collective`",
            "`--overlap`", "`--optimizer`",
        ]
        try GeneratedTable(article: "Support", name: "support", header: header, rows: rows).check()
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
