internal import Kernels
public import Platform

/// A vector of d floats in memory pages of its own. One rank at a time uses it.
public final class Vector: @unchecked Sendable {
    // Sendable: the owner decides which rank uses it; messages, windows and pauses order one rank's use before
    // another's.

    @usableFromInline var memory: PageBuffer<Float>

    /// A vector of `count` zeros. Throws if the kernel refuses the memory.
    public init(count: Int) throws(InputError) { memory = try PageBuffer(count: count, hugePages: true) }

    /// Places the floats on memory nodes. With several nodes, the pages are interleaved. Does nothing without NUMA or
    /// if `nodes` is empty.
    public func place(onNodes nodes: [Int]) { memory.bind(NodeRanges(0..<count, over: nodes)) }

    /// The number of touched pages on each memory node, as the kernel reports it; empty without NUMA.
    package var pagesByNode: [Int: Int] { memory.pageCounts(in: 0..<count) }

    /// The number of bytes that a vector of `count` floats takes.
    public static func byteCount(of count: Int) -> Int { PageBuffer<Float>.byteCount(of: count) }

    /// The number of floats, d.
    @inlinable public var count: Int { memory.count }

    /// The floats in place, valid as long as the vector lives.
    @inlinable @unsafe public var floats: UnsafeMutableBufferPointer<Float> {
        unsafe UnsafeMutableBufferPointer(start: memory.pointer, count: memory.count)
    }

    /// The element at `index`, from 0. An index outside the vector traps.
    public subscript(index: Int) -> Float {
        get { unsafe memory.pointer[checked(index..<index + 1).lowerBound] }
        set { unsafe memory.pointer[checked(index..<index + 1).lowerBound] = newValue }
    }

    /// A copy of all floats.
    public var elements: [Float] { unsafe Array(floats) }

    private func checked(_ range: Range<Int>) -> Range<Int> {
        precondition(range.lowerBound >= 0 && range.upperBound <= count, "floats \(range) of a vector of \(count)")
        return range
    }

    private func requireSameCount(_ other: Vector) {
        precondition(other.count == count, "vectors of \(count) and of \(other.count) floats")
    }

    /// Calls `body` with the floats, for reading.
    public func withSpan<Result, Failure: Error>(
        _ body: (Span<Float>) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        try unsafe body(Span(_unsafeStart: UnsafePointer(memory.pointer), count: count))
    }

    /// Calls `body` with the floats, for writing.
    public func withMutableSpan<Result, Failure: Error>(
        _ body: (inout MutableSpan<Float>) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        var span = unsafe MutableSpan(_unsafeStart: memory.pointer, count: count)
        return try body(&span)
    }

    /// The index range of chunk `index`, if the vector's d floats are cut into `owners` chunks. The range is `d * index
    /// / owners ..< d * (index + 1) / owners`.
    public func chunk(_ index: Int, of owners: Int) -> Range<Int> {
        precondition(owners > 0 && (0..<owners).contains(index), "chunk \(index) of \(owners)")
        return count * index / owners..<count * (index + 1) / owners
    }

    /// Sets all floats to `value`.
    public func fill(with value: Float) { unsafe floats.update(repeating: value) }

    /// Copies the floats in `range` from the same indices of `other`. Default: all floats.
    public func copy(_ range: Range<Int>? = nil, from other: Vector) {
        requireSameCount(other)
        let range = checked(range ?? 0..<count)
        let start = range.lowerBound
        unsafe Kernels.copy(into: memory.pointer + start, from: other.memory.pointer + start, count: range.count)
    }

    /// self += factor * other, at the indices in `range`. Default: all indices. Both vectors must contain `range`.
    public func add(_ factor: Float = 1, times other: Vector, in range: Range<Int>? = nil) {
        if range == nil { requireSameCount(other) }
        let range = other.checked(checked(range ?? 0..<count))
        let start = range.lowerBound
        unsafe Kernels.add(
            into: memory.pointer + start, from: other.memory.pointer + start, scaledBy: factor, count: range.count)
    }

    /// Copies all of `other` into this vector, starting at index `offset`.
    public func copy(at offset: Int, from other: Vector) {
        let range = checked(offset..<offset + other.count)
        unsafe Kernels.copy(into: memory.pointer + range.lowerBound, from: other.memory.pointer, count: range.count)
    }

    /// Fills self with the floats of `other` from `offset` on.
    public func copy(from other: Vector, at offset: Int) {
        let range = other.checked(offset..<offset + count)
        unsafe Kernels.copy(into: memory.pointer, from: other.memory.pointer + range.lowerBound, count: count)
    }

    /// Adds `factor` times `other` to this vector's floats in `offset..<offset + other.count`.
    public func add(_ factor: Float = 1, times other: Vector, at offset: Int) {
        let range = checked(offset..<offset + other.count)
        unsafe Kernels.add(
            into: memory.pointer + range.lowerBound, from: other.memory.pointer, scaledBy: factor, count: range.count)
    }

    /// Adds `factor` times the floats of `other` in `offset..<offset + count` to this vector.
    public func add(_ factor: Float = 1, times other: Vector, from offset: Int) {
        let range = other.checked(offset..<offset + count)
        unsafe Kernels.add(
            into: memory.pointer, from: other.memory.pointer + range.lowerBound, scaledBy: factor, count: count)
    }

    /// self += factor * other, where `other` is typically a neighbour's message.
    public func add(_ factor: Float = 1, times other: Span<Float>) {
        precondition(other.count == count, "a vector of \(count) and \(other.count) floats")
        unsafe other.withUnsafeBufferPointer { floats in
            guard let source = floats.baseAddress else { return }
            unsafe Kernels.add(into: memory.pointer, from: source, scaledBy: factor, count: floats.count)
        }
    }

    /// self = own * x + factor * theirs, where `theirs` is a neighbour's message. The loop starts at index `first` and
    /// wraps around.
    ///
    /// The neighbour reads x at the same time. If both ranks started at the same index, they would compete for the same
    /// cache lines. In the benchmark of the collectives, that cost a third of the time.
    public func mix(_ own: Float, times x: Vector, _ factor: Float, times theirs: Span<Float>, from first: Int = 0) {
        requireSameCount(x)
        precondition(theirs.count == count, "a vector of \(count) and \(theirs.count) floats")
        unsafe theirs.withUnsafeBufferPointer { floats in
            guard let source = floats.baseAddress else { return }
            let target = unsafe memory.pointer
            let x = unsafe x.memory.pointer
            wrapAround(from: first) { start, length in
                unsafe Kernels.mix(into: target + start, own, x + start, factor, source + start, count: length)
            }
        }
    }

    /// self = own * x + a * u + b * v, added in this order. u and v are the messages of two neighbours. The loop starts
    /// at index `first` and wraps around.
    public func mix(
        _ own: Float, times x: Vector, _ a: Float, times u: Span<Float>, _ b: Float, times v: Span<Float>,
        from first: Int = 0
    ) {
        requireSameCount(x)
        let target = unsafe memory.pointer
        let x = unsafe x.memory.pointer
        unsafe withPointers(u, v) { u, v in
            wrapAround(from: first) { start, length in
                unsafe Kernels.mix(into: target + start, own, x + start, a, u + start, b, v + start, count: length)
            }
        }
    }

    /// Calls `body` for the range `first..<count`, then for `0..<first` unless that range is empty.
    private func wrapAround(from first: Int, _ body: (_ start: Int, _ length: Int) -> Void) {
        precondition(first >= 0 && first <= count, "float \(first) of \(count)")
        body(first, count - first)
        if first > 0 { body(0, first) }
    }

    /// self += a * u + b * v, added in this order. u and v are the messages of two neighbours.
    public func add(_ a: Float, times u: Span<Float>, _ b: Float, times v: Span<Float>) {
        unsafe withPointers(u, v) { u, v in unsafe Kernels.add(into: memory.pointer, a, u, b, v, count: count) }
    }

    private func withPointers(
        _ u: Span<Float>, _ v: Span<Float>, _ body: (UnsafePointer<Float>, UnsafePointer<Float>) -> Void
    ) {
        precondition(u.count == count && v.count == count, "a vector of \(count), \(u.count) and \(v.count) floats")
        unsafe u.withUnsafeBufferPointer { u in
            unsafe v.withUnsafeBufferPointer { v in
                guard let u = u.baseAddress, let v = v.baseAddress else { return }
                unsafe body(u, v)
            }
        }
    }

    /// Exchanges the contents of the two vectors without copying any floats.
    public func swap(with other: Vector) {
        requireSameCount(other)
        Swift.swap(&memory, &other.memory)
    }

    /// self += factor * (a - b). Floats for which a and b are equal do not change.
    public func add(_ factor: Float, times a: Vector, minus b: Vector) {
        requireSameCount(a)
        requireSameCount(b)
        unsafe Kernels.addDifference(
            into: memory.pointer, of: a.memory.pointer, minus: b.memory.pointer, scaledBy: factor, count: count)
    }

    /// self += factor * (a - b), where `a` is a neighbour's message, and that neighbour reads `b` at the same time.
    /// `first` is as in `mix`.
    public func add(_ factor: Float, times a: Span<Float>, minus b: Vector, from first: Int = 0) {
        precondition(a.count == count, "a vector of \(count) and \(a.count) floats")
        requireSameCount(b)
        unsafe a.withUnsafeBufferPointer { floats in
            guard let source = floats.baseAddress else { return }
            let target = unsafe memory.pointer
            let b = unsafe b.memory.pointer
            wrapAround(from: first) { start, length in
                unsafe Kernels.addDifference(
                    into: target + start, of: source + start, minus: b + start, scaledBy: factor, count: length)
            }
        }
    }

    /// Sets self to the phases of x: x / period - round(x / period), element by element. They lie between -1/2 and 1/2.
    /// The algorithm Moniqua sends phases in place of x.
    public func takePhases(of x: Vector, period: Float) {
        requireSameCount(x)
        unsafe Kernels.takePhases(into: memory.pointer, of: x.memory.pointer, period: period, count: count)
    }

    /// self += factor * (y - x), where y is the vector nearest to x that has the given `phases` (see `takePhases`).
    /// Moniqua uses y as its estimate of a neighbour's model.
    public func addRemainders(_ factor: Float, of phases: Vector, from x: Vector, period: Float) {
        requireSameCount(phases)
        requireSameCount(x)
        unsafe Kernels.addRemainders(
            into: memory.pointer, of: phases.memory.pointer, from: x.memory.pointer, period: period, scaledBy: factor,
            count: count)
    }

    /// self *= factor.
    public func scale(by factor: Float) { unsafe Kernels.scale(memory.pointer, by: factor, count: count) }

    /// Like `scale(by:)`, but results below about 1e-30 become 0, so that repeated decay leaves no slow subnormals.
    package func decay(by factor: Float) { unsafe Kernels.decay(memory.pointer, by: factor, count: count) }

    /// self -= step * gradient: a step of gradient descent.
    public func descend(_ step: Float, along gradient: Vector) {
        requireSameCount(gradient)
        descend(step, along: gradient, from: 0)
    }

    /// A step of gradient descent on a chunk x of a model. `gradient` covers the whole model; the chunk begins at
    /// `offset`.
    public func descend(_ step: Float, along gradient: Vector, from offset: Int) {
        let range = gradient.checked(offset..<offset + count)
        unsafe Kernels.descend(
            memory.pointer, along: gradient.memory.pointer + range.lowerBound, scale: 1, decay: 0, stepSize: step,
            count: count)
    }

    /// A delay-compensated step: x -= step * (g + lambda * g * g * (x - read)), element by element. The gradient g was
    /// computed at the older model `read`. The factor lambda * g * g is capped at `limit`.
    public func descend(_ step: Float, along gradient: Vector, from read: Vector, lambda: Float, limit: Float) {
        requireSameCount(gradient)
        requireSameCount(read)
        unsafe Kernels.descendCompensated(
            memory.pointer, along: gradient.memory.pointer, from: read.memory.pointer, lambda: lambda, limit: limit,
            stepSize: step, count: count)
    }

    /// The adaptive form of the delay-compensated step. It first updates `meanSquare` to m = decay * m + (1 - decay) *
    /// g * g, and then uses lambda / sqrt(m + 1e-7) in place of lambda.
    public func descend(
        _ step: Float, along gradient: Vector, from read: Vector, lambda: Float, meanSquare: Vector, decay: Float,
        limit: Float
    ) {
        requireSameCount(gradient)
        requireSameCount(read)
        requireSameCount(meanSquare)
        unsafe Kernels.descendCompensated(
            memory.pointer, along: gradient.memory.pointer, from: read.memory.pointer,
            meanSquare: meanSquare.memory.pointer, decay: decay, lambda: lambda, limit: limit, stepSize: step,
            count: count)
    }

    /// Sets both vectors to their mean.
    public func average(with other: Vector) {
        requireSameCount(other)
        unsafe Kernels.average(memory.pointer, other.memory.pointer, count: count)
    }

    /// The sum of the squares of all floats.
    public var sumOfSquares: Double { unsafe Kernels.sumOfSquares(memory.pointer, count: count) }
}

extension Vector {
    /// The delay-compensated step without a limit on the correction.
    public func descend(_ step: Float, along gradient: Vector, from read: Vector, lambda: Float) {
        descend(step, along: gradient, from: read, lambda: lambda, limit: .infinity)
    }

    /// The adaptive delay-compensated step without a limit on the correction.
    public func descend(
        _ step: Float, along gradient: Vector, from read: Vector, lambda: Float, meanSquare: Vector, decay: Float
    ) {
        descend(
            step, along: gradient, from: read, lambda: lambda, meanSquare: meanSquare, decay: decay, limit: .infinity)
    }
}
