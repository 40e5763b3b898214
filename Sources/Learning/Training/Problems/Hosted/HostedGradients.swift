// Gets one worker's gradients from a host program. The worker's thread uses this code.

internal import Kernels
internal import Platform
internal import Synchronization

/// Asks the host for the gradients of one worker.
final class HostedGradients: MinibatchGradients, @unchecked Sendable {
    // Sendable: only one thread at a time uses it.

    private let problem: HostedProblem
    private let asker = RequestQueue.Asker()
    /// The partial gradient of one request. It is empty unless a minibatch must be split into several requests.
    private let partial: PageBuffer<Float>
    private var announced: MinibatchName?

    init(_ problem: HostedProblem, batchSize: Int) throws(InputError) {
        self.problem = problem
        partial = try PageBuffer(count: batchSize > problem.facts.mostRows ? problem.parameterCount : 0)
    }

    /// Names the minibatch of the next gradient. Its x and its gradient must each be a whole `PageBuffer`.
    func announce(_ minibatch: MinibatchName) { announced = minibatch }

    /// Whether `listedGradient` may be called.
    var canList: Bool { problem.facts.listsGradients && partial.count == 0 }

    /// Writes a sparse gradient to a vector of zeros, without a pass over it. Returns the ranges that the host has
    /// written, which may repeat, or nil if the gradient is not finite.
    func listedGradient(at x: UnsafeRawPointer, chosen: Span<Int>, into zeros: UnsafeMutablePointer<Float>)
        -> [Range<Int>]?
    {
        defer { announced = nil }
        guard unsafe ask(UInt(bitPattern: x), chosen, into: zeros) else { return nil }
        if asker.listedRanges == nil { problem.densePasses.add(1, ordering: .relaxed) }
        let ranges = asker.listedRanges ?? [0..<problem.parameterCount]
        return ranges.allSatisfy { unsafe isFinite(zeros + $0.lowerBound, count: $0.count) } ? ranges : nil
    }

    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
        defer { announced = nil }
        let x = unsafe parameters.withUnsafeBytes { UInt(bitPattern: $0.baseAddress) }
        // A host that lists ranges writes only these, so the rest of the vector must be cleared.
        let needsZeros = problem.facts.listsGradients
        if needsZeros { problem.densePasses.add(1, ordering: .relaxed) }
        return unsafe gradient.withUnsafeMutableBufferPointer { gradient in
            let sum = gradient.baseAddress!
            let count = gradient.count
            let isSplit = partial.count > 0
            if needsZeros || isSplit { unsafe gradient.update(repeating: 0) }
            if !isSplit {
                guard unsafe ask(x, chosen, into: sum) else { return false }
            } else {
                for first in stride(from: 0, to: chosen.count, by: problem.facts.mostRows) {
                    let rows = chosen.extracting(droppingFirst: first).extracting(first: problem.facts.mostRows)
                    if needsZeros { unsafe partial.pointer.update(repeating: 0, count: count) }
                    guard unsafe ask(x, rows, into: partial.pointer) else { return false }
                    let share = Float(rows.count) / Float(chosen.count)
                    for i in 0..<count { unsafe sum[i] += share * partial.pointer[i] }
                }
            }
            return unsafe isFinite(sum, count: count)
        }
    }

    /// `largestMagnitude` compares bit patterns, in which NaN exceeds every number, so this also detects NaN.
    private func isFinite(_ floats: UnsafePointer<Float>, count: Int) -> Bool {
        unsafe largestMagnitude(floats, count: count).isFinite
    }

    /// Requests the gradient of `rows` at the model whose address is `x`. Returns false if the queue is cancelled.
    private func ask(_ x: UInt, _ rows: Span<Int>, into gradient: UnsafeMutablePointer<Float>) -> Bool {
        let request = HostRequest(
            kind: .gradient, serial: problem.serial, minibatch: announced, x: x,
            rows: unsafe rows.withUnsafeBytes { UInt(bitPattern: $0.baseAddress) }, rowCount: rows.count,
            gradient: UInt(bitPattern: gradient),
            listableLength: problem.facts.listsGradients ? problem.parameterCount : nil)
        asker.listedRanges = nil
        return problem.queue.ask(request, as: asker) != nil
    }
}
