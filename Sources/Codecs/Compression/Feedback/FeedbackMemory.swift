// Stores the residuals of one rank, one for each vector that it compresses in an iteration. Only one thread at a time
// uses an instance.

package import Kernels
package import Platform

/// A codec for error feedback, together with its `FusedFeedbackCodec` interface if it has one.
package struct FeedbackCodec {
    let codec: any Codec
    let fused: (any FusedFeedbackCodec)?

    /// Wraps a codec. With `isFused`, a `FusedFeedbackCodec` encodes and updates the residual in fewer passes. The
    /// results are bit-identical.
    package init(_ codec: any Codec, isFused: Bool = true) {
        self.codec = codec
        fused = isFused ? codec as? any FusedFeedbackCodec : nil
    }

    /// Number of floats in the codec's feedback buffer, at least its `count`.
    package var floatCount: Int { fused?.feedbackCount ?? codec.count }
}

/// Several residuals in one buffer. A rank may compress several vectors per iteration, and each of these "sites" has
/// its own residual. `ErrorFeedback` has a single site.
///
/// Every site encodes once per iteration, and all sites have the same step size. In iteration t, g_t is a site's
/// gradient, delta_t its residual, and gamma_t the step size. Q encodes and decodes.
package final class FeedbackMemory {
    private let memory: PageBuffer<Float>
    /// Where each residual begins, and where the last ends.
    private let starts: [Int]
    /// gamma_(t-1); nil before the first iteration and after `reset`.
    private var previousStepSize: Double?
    /// gamma_(t-1) / gamma_t.
    private var residualScale: Float = 1
    /// The residuals of the sites, if they encode lists.
    private var lists: (residuals: [ListResidual], scratch: ListResidual.Scratch)?

    /// Starts with residuals of zero. `floatCounts` has the length of each (`FeedbackCodec.floatCount`). Throws if
    /// there is not enough memory.
    package init(floatCounts: [Int]) throws(InputError) {
        var starts: [Int] = []
        starts.reserveCapacity(floatCounts.count + 1)
        var end = 0
        for count in floatCounts {
            // Align long residuals to cache lines, which hold 16 floats.
            if count >= 1_024 { end = (end + 15) & ~15 }
            starts.append(end)
            end += count
        }
        starts.append(end)
        self.starts = starts
        memory = try PageBuffer(count: end, hugePages: true)
    }

    /// Begins an iteration with step size gamma_t, above zero.
    package func begin(stepSize: Double) {
        precondition(stepSize > 0 && stepSize.isFinite, "a step size of \(stepSize)")
        residualScale = Float((previousStepSize ?? stepSize) / stepSize)
        previousStepSize = stepSize
    }

    /// Encodes v_t = g_t + (gamma_(t-1) / gamma_t) delta_(t-1) for one site, stores delta_t = v_t - Q(v_t), and
    /// returns the number of bytes written. Call it once per site after each `begin`.
    ///
    /// Throws the errors of the codec's `encode`; `notFinite` has the index and the value in v_t. After an error the
    /// residual of the site is zero.
    package func encode(
        _ gradient: Span<Float>, at site: Int, by codec: FeedbackCodec, draw: CodecDraw,
        into bytes: inout MutableRawSpan
    ) throws(CodecError) -> Int {
        try unsafe update(site, by: codec) { start, _ throws(CodecError) in
            let count = codec.floatCount
            var residual = unsafe MutableSpan(_unsafeStart: start, count: count)
            if let fused = codec.fused {
                return try fused.encode(gradient, feedback: &residual, scale: residualScale, draw: draw, into: &bytes)
            }
            guard gradient.count == count else { throw .wrongCount(found: gradient.count, expected: count) }
            // The buffer changes from delta_(t-1) to v_t. Subtracting the decoded message then leaves delta_t.
            unsafe gradient.withUnsafeBufferPointer { gradient in
                guard let gradient = gradient.baseAddress else { return }
                unsafe addScaled(to: start, scale: residualScale, gradient, count: count)
            }
            let length = try codec.codec.encode(residual.span, draw: draw, into: &bytes)
            try codec.codec.decode(bytes.bytes.extracting(first: length), adding: -1, to: &residual)
            return length
        }
    }

    /// The same for a gradient that is a list: see `ListCodec`. Either all calls pass lists, or none does.
    package func encode(
        _ gradient: SparseEntries, from first: Int, at site: Int, by codec: ListCodec, draw: CodecDraw,
        into bytes: inout MutableRawSpan
    ) throws(CodecError) -> Int {
        if lists == nil {
            let residuals = starts.dropLast().map { unsafe ListResidual(in: memory.pointer + $0) }
            let longest = zip(starts.dropFirst(), starts).map(-).max()!
            lists = (residuals, ListResidual.Scratch(floats: longest))
        }
        return try unsafe lists!.residuals[site].encode(
            gradient, from: first, factor: residualScale, by: codec, draw: draw, into: &bytes, lists!.scratch)
    }

    /// Lets `encode` change the feedback buffer of one site. It gets the buffer and gamma_(t-1) / gamma_t, and returns
    /// the number of bytes that it has written. If it throws, the residual of the site becomes zero.
    package func update(
        _ site: Int, by codec: FeedbackCodec,
        _ encode: (_ memory: UnsafeMutablePointer<Float>, _ scale: Float) throws(CodecError) -> Int
    ) throws(CodecError) -> Int {
        let (start, count) = unsafe floats(of: site, codec)
        do {
            return try unsafe encode(start, residualScale)
        } catch {
            unsafe start.update(repeating: 0, count: count)
            throw error
        }
    }

    /// Passes the residual delta_t of one site to `body`. Its `codec.count` floats are the compression error that has
    /// not been sent yet.
    package func withResidual<Result>(
        at site: Int, by codec: FeedbackCodec, _ body: (Span<Float>) throws -> Result
    ) rethrows -> Result {
        let (start, count) = unsafe floats(of: site, codec)
        lists?.residuals[site].settle()
        if let fused = codec.fused {
            var whole = unsafe MutableSpan(_unsafeStart: start, count: count)
            // A fused codec may store the residual in a form of its own. `settle` converts it to plain floats.
            fused.settle(&whole)
        }
        return try unsafe body(Span(_unsafeStart: UnsafePointer(start), count: codec.codec.count))
    }

    /// Sets the residuals to zero and forgets the step size.
    func reset() {
        unsafe memory.pointer.update(repeating: 0, count: memory.count)
        previousStepSize = nil
        lists = nil
    }

    private func floats(of site: Int, _ codec: FeedbackCodec) -> (start: UnsafeMutablePointer<Float>, count: Int) {
        let count = codec.floatCount
        precondition(
            count <= starts[site + 1] - starts[site],
            "feedback of \(starts[site + 1] - starts[site]) floats for \(codec.codec.count)")
        return unsafe (memory.pointer + starts[site], count)
    }
}
