// Asks the benchmark of collectives for the codecs of `relaxed advise`. The main thread uses this code.

import Benchmarks
import Collectives
import CommandOptions
import Compression
import Measurement
import Planning
import Platform
import SwitchModel
import Theory
import Training

/// Chooses the compressing candidates, on the workers' first gradients if there is data, and else on random numbers.
struct AdvisedCodecs {
    let given: GivenOptions
    /// The size of the model that is priced.
    let parameters: Int
    let data: (problem: any MinibatchProblem, batchSize: Int)?
    let algorithms: [Algorithm]?

    /// For each network: the best exchange with a codec, and the best for Adam. Each of the user's codecs gets its best.
    func candidates(workers: Int, over networks: [NetworkCost]) throws -> [[Candidate]] {
        let codecs = try given.codecList()
        let allowed = algorithms?.filter { Candidate.compressingAlgorithms.contains($0.name) }
        if codecs == nil && allowed?.isEmpty == true { return networks.map { _ in [] } }
        var request = try request(workers: workers, over: networks)
        request.codecs = codecs ?? []
        // A ring with error feedback would need a further option.
        let coded = try request.run().collectiveRows.filter { ($0.exchange?.stages ?? .max) <= 2 }
        return try request.networks.map { network in
            let own = coded.filter { networks.count == 1 || $0.bitsPerSecond == network.bitsPerSecond }
            guard let codecs else {
                let admitted = own.filter { row in allowed?.contains { $0.name == row.exchange?.algorithm } ?? true }
                return try admitted.recommended.compactMap(\.exchange).map { exchange in
                    let candidate = try Candidate(exchange, codec: CodecConfiguration(parsing: "\(exchange.codec)"))
                    let named = allowed?.first { $0.name == exchange.algorithm }
                    return Candidate(candidate, with: named ?? candidate.algorithm)
                }
            }
            return try codecs.compactMap { codec in
                let best = own.filter { $0.algorithm.codec?.description == codec.description }.recommended.first
                var candidate = try best?.exchange.map { try Candidate($0, codec: codec) }
                candidate?.exceedsErrorLimit = best?.isWithinErrorLimit == false
                return candidate
            }
        }
    }

    private func request(workers: Int, over networks: [NetworkCost]) throws -> BenchmarkRequest {
        var request = BenchmarkRequest(.collectives)
        // The random numbers exceed the caches, and their chunks are long enough for a codec's full speed.
        let count = data?.problem.parameterCount ?? min(parameters, max(1 << 20, workers << 12))
        if let (problem, batchSize) = data {
            let seed = given.seed ?? 1
            let x = problem.initialParameters(seed: seed)
            let gradients = CodecInput.byWorker(count: count, paths: (0..<workers).map(String.init)) {
                try problem.minibatchGradient(at: x, batchSize: batchSize, seed: seed, rank: $0)
            }
            request.gradients = (gradients, problem.parameterShapes)
        } else {
            request.inputNames = [CodecInput.heavyTailed.name]
            request.smallestBytes = 4 * count
        }
        let scale = Double(parameters) / Double(count)
        request.workers = workers
        request.clock = .virtual
        request.checksResults = false
        request.networks = try networks.map { try $0.scalingTransfers(by: scale) }
        request.codingScale = scale
        request.codecTime = try given.codingTime().map { time in
            if case .perMegabyte(let seconds) = time { .perMegabyte(seconds: scale * seconds) } else { time }
        }
        if (request.codecTime ?? .measured) == .measured { request.givenRounds = 1 }
        return request
    }
}
