// Lists the times that the virtual clock charges for the built-in codecs.

internal import Platform

/// The time in which one core encodes or decodes a megabyte of floats: the mean of the two, in an exchange of a million
/// floats among 8 workers on an AMD EPYC. A biased codec's time includes its error feedback.
///
/// The times are constants, so that simulated runs are the same on every machine. `Bench/Checks/codec-times` compares
/// them with those of this machine.
enum DeclaredTimes {
    /// Microseconds per megabyte, by the name of the codec. An entry with a setting takes precedence.
    private static let microseconds: [String: Double] = [
        "identity": 100, "mantissa-truncation": 100, "natural": 55, "ternary": 55, "sign": 70, "eden": 120,
        "fp16": 120, "fp16:rounding=stochastic": 70, "bf16": 120, "bf16:rounding=stochastic": 60,
        "fp8": 90, "mxfp8": 90, "mxfp4": 80, "nf4": 80, "int8": 90,
        "quantize": 70, "quantize:knobs=learned": 1_400, "qsgd": 55, "qsgd:layout=elias": 450,
        "random-k": 25, "sparsify": 20, "sparsify:probability=optimal": 50, "top-k": 100, "threshold": 75,
        "nonzeros": 70, "low-rank": 100, "count-sketch": 1_300,
    ]

    /// Nil unless the codec is built in. In a composition, the second codec sees only the few elements that the first
    /// one has kept, so the first one decides.
    static func secondsPerMegabyte(of tree: SettingTree) -> Double? {
        let secondIsBuiltIn = tree.joined.allSatisfy { microseconds[$0.name] != nil }
        guard secondIsBuiltIn else { return nil }
        let bySetting = tree.entries.compactMap { microseconds["\(tree.name):\($0.key)=\($0.value?.text ?? "")"] }
        guard let time = bySetting.max() ?? microseconds[tree.name] else { return nil }
        // The time of low-rank is listed for its default rank, 4. About half of it grows with the rank, which gives
        // 1/2 + 1/2 * rank / 4. Lower ranks are charged like rank 4.
        let rankFactor = tree["rank"]?.number.map { max(1, 0.5 + $0 / 8) } ?? 1
        return time * rankFactor / 1e6
    }
}
