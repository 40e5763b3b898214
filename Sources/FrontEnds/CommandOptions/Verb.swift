// Lists the verbs of the command `relaxed`.

/// A verb: the words after `relaxed` that name a subcommand.
package enum Verb: String, Sendable, CaseIterable {
    case train, staleness, survey, predict, theory, advise, simulate, topology, machine, report
    case algorithms, codecs
    case benchCodecs = "bench codecs"
    case benchCollectives = "bench collectives"
    case benchMailboxes = "bench mailboxes"
    case benchCompare = "bench compare"
    case dataInfo = "data info"
    case dataConvert = "data convert"
    case generateSparse = "data generate sparse"
    case generateQuadratic = "data generate quadratic"
    case generateRatings = "data generate ratings"
}

extension Set<Verb> {
    /// Verbs that train models.
    static let training: Self = [.train, .staleness]
    /// Verbs that work on a training problem, which consists of data and a model.
    static let problems: Self = [.train, .staleness, .theory, .advise]
    /// Verbs that read rows in any data format.
    static let reading: Self = [.train, .staleness, .survey, .theory, .advise, .predict, .dataInfo, .dataConvert]
    static let benchmarks: Self = [.benchCodecs, .benchCollectives, .benchMailboxes]
    static let generators: Self = [.generateSparse, .generateQuadratic, .generateRatings]
}
