// Gives each algorithm its colour.

/// The colours of algorithms, as indices into `FigurePalette.curves`. A built-in algorithm has the same colour in every
/// report.
package enum AlgorithmColors {
    /// The algorithms that have each colour. Algorithms that are usually compared have different colours.
    package static let names = [
        ["asgd", "gd", "d2", "choco-sgd", "fedavg", "adam", "gradient-coding"],
        ["hogwild", "csgd", "gradient-tracking", "svrg", "easgd", "dcd-psgd", "scaffold", "model-aggregation"],
        ["delayed-sgd", "dsgd", "minibatch-sgd", "saga", "fedbuff", "ef21", "global-replica", "rennala-sgd"],
        ["gradient-aggregation", "cyclades", "coordinate-descent", "ecd-psgd"],
        ["local-sgd", "ssp", "exact-diffusion", "deep-squeeze", "lars", "signed-momentum", "one-bit-adam"],
        [
            "ec-sgd", "buckwild", "dc-asgd", "push-sum", "moniqua", "slow-momentum", "backup-workers",
            "serial-reference",
        ],
        ["sgd", "ad-psgd", "relay-sum", "diloco", "quasi-global-momentum", "ringmaster-asgd"],
    ]

    /// The colour of each of `algorithms`. An algorithm that is not built in gets the least used colour.
    static func hues(of algorithms: [String]) -> [Int] {
        var hues: [String: Int] = [:]
        for name in algorithms { hues[name] = names.firstIndex { $0.contains(name) } }
        for name in algorithms where hues[name] == nil {
            let uses = names.indices.map { hue in hues.values.count { $0 == hue } }
            hues[name] = uses.indices.min { uses[$0] < uses[$1] }
        }
        return algorithms.map { hues[$0] ?? 0 }
    }
}
