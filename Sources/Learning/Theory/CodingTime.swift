// Measures the speed of a codec for the advice.

internal import Collectives
package import Compression
internal import Kernels
internal import Measurement
package import Platform

/// The measured speed of a codec on this machine, with its standard error.
package struct CodingTime: Sendable, Equatable {
    /// The mean of the seconds to encode and to decode a megabyte of floats (10^6 bytes, 4 per float).
    package let secondsPerMegabyte: Double
    package let standardError: Double
}

extension CodecConfiguration {
    /// Measures the coding time as it is in training with N `workers`, where a biased codec has error feedback.
    package func codingTime(parameters: Int, workers: Int) throws(InputError) -> CodingTime {
        // Each worker encodes the vector in N chunks. The check for bias makes a codec for at most 2^18 floats.
        let chunkFloats = min(max(1, parameters / workers), 1 << 18)
        let exchange = CompressedExchange(
            self, by: isSummable ? .summed(.halvingDoubling) : .coded(.multiServer),
            hasFeedback: try needsFeedback(count: chunkFloats))
        return try codingTime(in: CodecTrial(exchange, parameters: parameters, workers: workers))
    }

    /// Returns the mean of the faster half of the iterations, because other programs can only slow an iteration down.
    private func codingTime(in trial: CodecTrial) throws(InputError) -> CodingTime {
        var stream = RandomStream(seed: 1, for: .theory, rank: 5)
        let numbers = SampleGradient(count: trial.size.elements) { (0..<$0).map { _ in Float(stream.nextNormal()) } }
        // Larger trials get fewer iterations, from 16 down to 4, to stay near a total work of 2^22 floats. Each pair of
        // workers counts as 1,024 floats.
        let work = trial.size.workers * (trial.size.elements + 1_024 * trial.size.workers)
        let iterations = min(max((1 << 22) / work, 4), 16)
        do {
            let times = try trial.secondsPerMegabyte(iterations: iterations) { _ in numbers }
            let time = EstimatedConstant(meanOf: Array(times.sorted().prefix(iterations / 2)))
            return CodingTime(secondsPerMegabyte: time.value, standardError: time.standardError)
        } catch let error as InputError {
            throw error
        } catch {
            throw InputError(
                at: "\(Setting.codec) \(self)", found: "\(error)",
                expected: "a codec that can encode normally distributed numbers")
        }
    }
}
