package import Collectives
package import Compression
package import Platform
internal import SwitchModel
package import Training

/// The relaxations of synchronous SGD, from the mildest to the strongest.
package enum Relaxation: String, Sendable, CaseIterable, Codable {
    /// No relaxation: each step uses the exact gradients of all workers.
    case none = "synchronous"
    /// Messages are compressed (chapter 3 of the book).
    case compression
    /// Workers exchange models only with neighbours (chapter 5 of the book).
    case decentralization
    /// Workers do not wait for each other, or not for all (chapter 4 of the book).
    case asynchrony
    /// Models are averaged only every few steps (section 6.4 of the book).
    case rareAverages = "rare averages"
}

/// A way to train: an algorithm with its collective or codec.
package struct Candidate: Sendable, CustomStringConvertible {
    package let relaxation: Relaxation
    package let algorithm: Algorithm
    package let collective: String?
    package let codec: CodecConfiguration?
    /// Whether the benchmark has found the codec's error too large. Only a codec that the user has named can be.
    package var exceedsErrorLimit = false
    /// The size of the smallest model for which this candidate is offered.
    private var leastParameters = 1

    private init(
        _ relaxation: Relaxation, _ algorithm: String, collective: String? = nil, codec: String? = nil,
        leastParameters: Int = 1
    ) throws(InputError) {
        self.relaxation = relaxation
        self.algorithm = try Algorithm(parsing: algorithm)
        self.collective = collective
        self.leastParameters = leastParameters
        self.codec = if let codec { try CodecConfiguration(parsing: codec) } else { nil }
    }

    /// The algorithms of the candidates that compress in each step. The benchmark of collectives chooses their codecs.
    package static let compressingAlgorithms = ["csgd", "ec-sgd"]

    /// All other candidates for N `workers`, at least 2, the mildest relaxation first. `sum` names the fastest AllReduce.
    package static func all(workers: Int, sum: String = "ring-allreduce") throws(InputError) -> [Candidate] {
        var all = [try Candidate(.none, "gradient-aggregation", collective: sum)]
        // With at most three workers, these graphs are complete.
        if workers > 3 {
            all.append(try Candidate(.decentralization, "dsgd:topology=exponential"))
            all.append(try Candidate(.decentralization, "dsgd:topology=ring"))
        }
        all.append(try Candidate(.asynchrony, "backup-workers:take=\(workers - max(1, workers / 10))"))
        all.append(try Candidate(.asynchrony, "asgd"))
        all.append(try Candidate(.asynchrony, "asgd:servers=\(min(workers, 64))"))
        all.append(try Candidate(.asynchrony, "ad-psgd:topology=\(workers > 3 ? "ring" : "complete")"))
        all.append(try Candidate(.rareAverages, "local-sgd:period=4", collective: sum))
        all.append(try Candidate(.rareAverages, "local-sgd:period=16", collective: sum))
        return all
    }

    /// The candidates for workers at distant sites, which exchange models only rarely. `all` does not include them.
    /// They are DiLoCo with long periods, with and without a codec, and Streaming DiLoCo (Douillard et al. 2025). The
    /// mildest relaxation comes first.
    package static func withLongPeriods(sum: String = "ring-allreduce") throws(InputError) -> [Candidate] {
        var all: [Candidate] = []
        for algorithm in [32, 128, 512].map({ "diloco:period=\($0)" }) {
            let streaming = "\(algorithm),fragments=\(fragments),delay=4"
            all.append(try Candidate(.rareAverages, algorithm, collective: sum))
            all.append(try Candidate(.rareAverages, algorithm, codec: "quantize:bits=8"))
            all.append(try Candidate(.rareAverages, algorithm, codec: "quantize:bits=4"))
            all.append(try Candidate(.rareAverages, streaming, collective: sum, leastParameters: fragments))
            all.append(try Candidate(.rareAverages, streaming, codec: "quantize:bits=4", leastParameters: fragments))
        }
        return all
    }

    /// The fragments of the Streaming DiLoCo candidates. Each needs at least one parameter.
    private static let fragments = 8

    func suits(parameters: Int) -> Bool { parameters >= leastParameters }

    /// For a Streaming DiLoCo candidate, returns its settings and the same algorithm without streaming. Returns nil for
    /// other candidates, and if several fragments may be in flight at once.
    func streaming() throws(InputError) -> (plain: Algorithm, fragments: Int, delay: Int, period: Int)? {
        guard let period = longPeriod else { return nil }
        var settings = try NamedSettings(algorithm.tree, at: "\(Setting.algorithm)")
        let fragments = try settings.integer("fragments", default: 1, in: 1...period)
        let delay = try settings.integer("delay", default: 0, in: 0...period - 1)
        let isStreaming = fragments > 1 || delay > 0
        let hasOneFragmentInFlight = delay <= period / fragments
        guard isStreaming, hasOneFragmentInFlight else { return nil }
        return (try Algorithm(parsing: "\(algorithm.name):period=\(period)"), fragments, delay, period)
    }

    /// The candidates of `all` and `withLongPeriods` that run one of `algorithms`. An algorithm with settings replaces
    /// the candidates' settings. Throws if an algorithm has no candidate.
    package static func running(_ algorithms: [Algorithm], workers: Int, sum: String = "ring-allreduce")
        throws(InputError) -> [Candidate]
    {
        let known = try all(workers: workers, sum: sum) + withLongPeriods(sum: sum)
        var chosen: [Candidate] = []
        for candidate in known {
            for algorithm in algorithms where algorithm.name == candidate.algorithm.name {
                let hasSettings = !algorithm.tree.entries.isEmpty
                let next = hasSettings ? Candidate(candidate, with: algorithm) : candidate
                if !chosen.contains(where: { $0.description == next.description }) { chosen.append(next) }
            }
        }
        let names = known.grouped(by: \.algorithm.name).map { $0[0].algorithm.name } + compressingAlgorithms
        if let unknown = algorithms.first(where: { !names.contains($0.name) }) {
            throw InputError(
                at: .algorithm, found: unknown.name,
                expected: "a candidate for \(workers) workers: \(names.joined(separator: ", "))"
            )
        }
        return chosen
    }

    /// The candidate that trains with an exchange, whose codec may be given in another form.
    package init(_ exchange: CompressedExchange, codec: CodecConfiguration) throws(InputError) {
        relaxation = .compression
        algorithm = try Algorithm(parsing: exchange.algorithm)
        collective = exchange.route.name
        self.codec = codec
    }

    package init(_ other: Candidate, with algorithm: Algorithm) {
        relaxation = other.relaxation
        self.algorithm = algorithm
        collective = other.collective
        codec = other.codec
    }

    /// The number of steps between two averages; nil unless the workers make local steps.
    package var period: Int? { algorithm.tree["period"].flatMap { Int($0.text) } }

    /// `period`, if it exceeds 16 steps, which is the longest among the candidates of `all`.
    package var longPeriod: Int? { period.flatMap { $0 > 16 ? $0 : nil } }

    /// The codec or the collective; empty if the candidate sets neither.
    package var exchange: String { codec?.description ?? collective ?? "" }
    /// The codec and the collective, as far as the candidate sets them.
    package var wholeExchange: String { [codec?.description, collective].compactMap(\.self).joined(separator: " on ") }
    /// Whether the messages depend on the model's layers, and so do not grow in proportion to its size.
    package var hasLayeredCodec: Bool { codec?.sampleCodec is any LayeredCodec }
    package var description: String { exchange.isEmpty ? "\(algorithm)" : "\(algorithm), \(exchange)" }
    package var wholeDescription: String { exchange.isEmpty ? "\(algorithm)" : "\(algorithm), \(wholeExchange)" }

    /// The options for `relaxed train`.
    package var arguments: String {
        "\(Setting.algorithm) \(algorithm)" + (collective.map { " \(Setting.collective) \($0)" } ?? "")
            + (codec.map { " \(Setting.codec) \($0)" } ?? "")
    }

    /// The options that control the messages between workers.
    package var exchangeOptions: ExchangeOptions {
        var options = ExchangeOptions()
        options.collective = collective
        options.codec = codec
        return options
    }
}
