// Gets one worker's gradients from a host program. The worker's thread uses this code.

internal import Kernels
internal import Platform
internal import Synchronization

/// Asks the host for the gradients of one worker.
final class HostedGradients: MinibatchGradients, @unchecked Sendable {
    // Sendable: only one thread at a time uses it.

    private let problem: HostedProblem
    private let asker = RequestQueue.Asker()
    /// The partial gradient of one request, if a minibatch is split into several requests.
    private let part: PageBuffer<Float>
    private var announced: MinibatchName?

    init(_ problem: HostedProblem, batchSize: Int) throws(InputError) {
        self.problem = problem
        part = try PageBuffer(count: batchSize > problem.facts.mostRows ? problem.parameterCount : 0)
    }

    /// Names the minibatch of the next gradient. Its x and its gradient must each be a whole `PageBuffer`.
    func announce(_ minibatch: MinibatchName) { announced = minibatch }

    /// Whether `listedGradient` may be called.
    var canList: Bool { problem.facts.listsGradients && part.count == 0 }

    /// Writes a gradient at the cost of its nonzeros, to a vector of zeros. Returns the ranges that the host has written,
    /// which may repeat, or nil if the gradient is not finite.
    func listedGradient(at x: UnsafeRawPointer, chosen: Span<Int>, into zeros: UnsafeMutablePointer<Float>)
        -> [Range<Int>]?
    {
        defer { announced = nil }
        guard unsafe ask(UInt(bitPattern: x), chosen, into: zeros) else { return nil }
        if asker.listed == nil { problem.passes.add(1, ordering: .relaxed) }
        let ranges = asker.listed ?? [0..<problem.parameterCount]
        return ranges.allSatisfy { unsafe isFinite(zeros + $0.lowerBound, count: $0.count) } ? ranges : nil
    }

    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
        defer { announced = nil }
        let x = unsafe parameters.withUnsafeBytes { UInt(bitPattern: $0.baseAddress) }
        let needsZeros = problem.facts.listsGradients
        if needsZeros { problem.passes.add(1, ordering: .relaxed) }
        return unsafe gradient.withUnsafeMutableBufferPointer { gradient in
            let sum = gradient.baseAddress!
            let count = gradient.count
            if needsZeros || part.count > 0 { unsafe gradient.update(repeating: 0) }
            if part.count == 0 {
                guard unsafe ask(x, chosen, into: sum) else { return false }
            } else {
                for first in stride(from: 0, to: chosen.count, by: problem.facts.mostRows) {
                    let rows = chosen.extracting(droppingFirst: first).extracting(first: problem.facts.mostRows)
                    if needsZeros { unsafe part.pointer.update(repeating: 0, count: count) }
                    guard unsafe ask(x, rows, into: part.pointer) else { return false }
                    let share = Float(rows.count) / Float(chosen.count)
                    for i in 0..<count { unsafe sum[i] += share * part.pointer[i] }
                }
            }
            return unsafe isFinite(sum, count: count)
        }
    }

    /// `largestMagnitude` compares bit patterns, in which NaN exceeds every number, so this also detects NaN.
    private func isFinite(_ floats: UnsafePointer<Float>, count: Int) -> Bool {
        unsafe largestMagnitude(floats, count: count).isFinite
    }

    /// Returns false if the queue is cancelled.
    private func ask(_ x: UInt, _ rows: Span<Int>, into gradient: UnsafeMutablePointer<Float>) -> Bool {
        let request = HostRequest(
            kind: .gradient, serial: problem.serial, minibatch: announced, x: x,
            rows: unsafe rows.withUnsafeBytes { UInt(bitPattern: $0.baseAddress) }, rowCount: rows.count,
            gradient: UInt(bitPattern: gradient), listable: problem.facts.listsGradients ? problem.parameterCount : nil)
        asker.listed = nil
        return problem.queue.ask(request, as: asker) != nil
    }
}
