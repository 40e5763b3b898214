// Chooses the floats of a vector that are largest in magnitude, or that reach a threshold. Only one thread at a time
// uses an instance.

package import Platform

#if arch(x86_64)
    internal import KernelsAVX512
#endif

/// Chooses floats by magnitude, in time linear in the length of the vector, whatever its values.
///
/// The k largest floats are found in three steps. A sample gives an estimate of the k-th magnitude. One pass collects
/// all floats that reach a slightly lower magnitude. The exact threshold is then found among these floats. If the
/// sample is misleading (many equal values, or bad luck), the threshold is found in the whole vector.
///
/// Finding an exact threshold takes up to eleven passes. Each pass counts how many floats reach each of seven
/// candidates, which determines three more of the threshold's 31 bits. No branch depends on the floats.
///
/// Magnitudes of the type `UInt32` are bit patterns without the sign. They have the same order as the floats, and
/// adding 1 gives the next larger float.
@safe package struct MagnitudeSelector: ~Copyable {
    package var selection: SparseSelection
    private let instructions: InstructionSet
    private let sample: UnsafeMutablePointer<Float>
    /// The input and the output of `countMagnitudes`: seven candidates, and how many floats reach each.
    private let thresholds: UnsafeMutablePointer<UInt32>
    private let counts: UnsafeMutablePointer<Int>
    /// The result for a tile: one bit for each float, set if it reaches the threshold.
    private let masks: UnsafeMutablePointer<UInt64>

    /// The bit pattern of infinity, the smallest magnitude that is not finite.
    private static let infinity: UInt32 = 0x7F80_0000
    private static let largestSample = 1 << 14
    /// In shorter vectors, a sample saves no time.
    private static let shortestSampled = 512
    /// The number of floats that are processed while they are in the first-level cache.
    private static let tile = 1 << 12

    /// A selector for vectors of `count` floats, of which at most `largest` are chosen.
    package init(count: Int, largest: Int, instructions: InstructionSet = .best) throws(InputError) {
        // The selection also needs room for the extra floats that an estimated threshold lets through.
        selection = try SparseSelection(count: count, capacity: min(count, 2 * largest + 2 * Self.tile))
        self.instructions = instructions
        unsafe sample = .allocate(capacity: Self.largestSample)
        unsafe thresholds = .allocate(capacity: 7)
        unsafe counts = .allocate(capacity: 7)
        unsafe masks = .allocate(capacity: Self.tile / 64)
    }

    deinit {
        unsafe sample.deallocate()
        unsafe thresholds.deallocate()
        unsafe counts.deallocate()
        unsafe masks.deallocate()
    }

    /// An exact threshold: the k-th largest magnitude, and how many elements that equal it are among the k largest.
    private struct Cut {
        var magnitude: UInt32
        var ties: Int
    }

    /// Chooses the `k` floats of largest magnitude, 1 <= k <= `largest`. Ties go to the lowest index. Infinities and
    /// NaNs count as largest.
    ///
    /// - `memory`: the state of error feedback, or nil for no feedback. The state has `feedbackCount` floats and
    ///   represents the residual r. With feedback, elements are chosen from v = x + factor * r, and the elements that
    ///   are not chosen become the new residual.
    package mutating func chooseLargest(
        _ k: Int, of x: UnsafePointer<Float>, feedback memory: UnsafeMutablePointer<Float>?, factor: Float
    ) {
        guard let memory = unsafe memory else {
            _ = unsafe chooseLargest(k, of: x, nil)
            return
        }
        let feedback = unsafe Feedback(vector: memory, count: selection.count, factor: factor)
        let cut = unsafe chooseLargest(k, of: x, feedback)
        unsafe feedback.store(magnitude: cut.magnitude, boundary: endOfTies(cut.magnitude))
    }

    private mutating func chooseLargest(_ k: Int, of x: UnsafePointer<Float>, _ feedback: Feedback?) -> Cut {
        let count = selection.count
        // The vector to choose from. With feedback, `collect` or `addFeedback` writes it below.
        let values = unsafe feedback.map { unsafe UnsafePointer($0.vector) } ?? x
        let isWorthSampling = count > Self.tile || (count >= Self.shortestSampled && 8 * k <= count)
        if isWorthSampling {
            let sampleSize = unsafe takeSample(x, feedback)
            // The k-th largest float is expected at rank `expected` in the sample. Take the threshold from four
            // standard errors further down, so that `collect` rarely finds fewer than k floats.
            let expected = Double(sampleSize) * Double(k) / Double(count)
            let rank = Int(expected + 4 * expected.squareRoot()) + 2
            let leastNonzero: UInt32 = 1
            let guess = max(leastNonzero, roughMagnitude(atRank: rank, sampleSize))
            if let collected = unsafe collect(atLeast: guess, x, feedback) {
                if collected >= k { return unsafe filter(findCut(at: k, of: selection.values, count: collected)) }
                // If fewer than k floats are nonzero, zeros make up the rest.
                if guess == leastNonzero { return unsafe choose(Cut(magnitude: 0, ties: k - collected), of: values) }
            } else {
                // Too many floats reached the estimated threshold. This can happen if many floats are equal, so check
                // whether the sample's value at `rank` is the exact threshold.
                let sampleCut = unsafe findCut(at: rank, of: sample, count: sampleSize)
                if let cut = unsafe confirmCut(sampleCut, at: k, of: values) { return unsafe choose(cut, of: values) }
            }
        } else if let feedback = unsafe feedback {
            for run in unsafe feedback.runs(of: 0..<count) { unsafe addFeedback(x, feedback, run) }
        }
        // There was no sample, or it was misleading.
        return unsafe choose(findCut(at: k, of: values, count: count), of: values)
    }

    /// Chooses all floats with a magnitude of at least `threshold`, and all that are not finite.
    ///
    /// The instance must have been created with `largest` equal to `count`.
    package mutating func choose(atLeast threshold: Float, of x: UnsafePointer<Float>) {
        precondition(threshold >= 0 && selection.capacity == selection.count, "a threshold of \(threshold)")
        _ = unsafe collect(atLeast: threshold.bitPattern, x, nil)
    }

    // MARK: Error feedback

    /// The number of floats in the state of error feedback: the vector, then 12 bytes that say which elements were
    /// chosen (see `Feedback`).
    package var feedbackCount: Int { selection.count + 3 }

    /// Converts the state of error feedback to the residual itself. The residual is in the first `count` floats, and
    /// the rest is set to zero, which means that no element is marked as chosen.
    package func settle(_ memory: UnsafeMutablePointer<Float>) {
        let feedback = unsafe Feedback(vector: memory, count: selection.count, factor: 1)
        for run in unsafe feedback.runs(of: 0..<selection.count) {
            let start = run.lowerBound
            unsafe clearMagnitudes(memory + start, run.count, atLeast: feedback.leastChosen(from: start))
        }
        unsafe feedback.storeNothingChosen()
    }

    /// The state of error feedback: the vector v of the previous call, followed by the threshold that selected its
    /// largest elements. The residual is v with these elements set to zero. The zeros are not stored, because that
    /// would take another pass over memory.
    @unsafe private struct Feedback {
        let vector: UnsafeMutablePointer<Float>
        let factor: Float
        /// An element was chosen if its magnitude exceeds this value, or equals it at an index below `boundary`.
        private let magnitude: UInt32
        private let boundary: Int
        private let trailer: UnsafeMutableRawPointer

        /// A threshold is stored as this minus the threshold, so that zeroed memory means that nothing was chosen.
        private static let largestPattern = UInt32.max >> 1

        init(vector: UnsafeMutablePointer<Float>, count: Int, factor: Float) {
            unsafe self.vector = vector
            unsafe self.factor = factor
            unsafe trailer = UnsafeMutableRawPointer(vector + count)
            unsafe magnitude = Self.largestPattern - trailer.load(as: UInt32.self)
            unsafe boundary = Int(trailer.loadUnaligned(fromByteOffset: 4, as: Int64.self))
        }

        func store(magnitude: UInt32, boundary: Int) {
            unsafe trailer.storeBytes(of: Self.largestPattern - magnitude, as: UInt32.self)
            unsafe trailer.storeBytes(of: Int64(boundary), toByteOffset: 4, as: Int64.self)
        }

        func storeNothingChosen() { unsafe store(magnitude: Self.largestPattern, boundary: 0) }

        /// The smallest magnitude that counts as chosen, for the run of floats that begins at index `start`.
        func leastChosen(from start: Int) -> UInt32 { unsafe start < boundary ? magnitude : magnitude + 1 }

        /// Splits a range into runs of at most `tile` floats that do not cross the boundary.
        func runs(of range: Range<Int>) -> some Sequence<Range<Int>> {
            let boundary = unsafe boundary
            return sequence(state: range.lowerBound) { start -> Range<Int>? in
                guard start < range.upperBound else { return nil }
                let tileEnd = start - start % MagnitudeSelector.tile + MagnitudeSelector.tile
                var end = min(range.upperBound, tileEnd)
                if start < boundary && boundary < end { end = boundary }
                defer { start = end }
                return start..<end
            }
        }
    }

    /// Returns the index after the last chosen element that has exactly this `magnitude`. `magnitude` must be the
    /// smallest magnitude among the chosen elements.
    private func endOfTies(_ magnitude: UInt32) -> Int {
        var i = selection.kept
        for block in (0..<selection.keptOfBlock.count).reversed() {
            let first = unsafe i - Int(selection.keptOfBlock.pointer[block])
            while i > first {
                i -= 1
                guard unsafe selection.values[i].magnitude.bitPattern == magnitude else { continue }
                return unsafe block * SparseSelection.block + Int(selection.places.pointer[i]) + 1
            }
        }
        return 0
    }

    // MARK: Thresholds

    /// Fills the sample and returns its size.
    private func takeSample(_ x: UnsafePointer<Float>, _ feedback: Feedback?) -> Int {
        let size = min(Self.largestSample, max(128, selection.count / 32))
        let step = selection.count / size
        for i in 0..<size {
            // Jitter the sample's positions, because evenly spaced ones could coincide with a pattern in the vector.
            let fraction = (i &* 0x9E37_79B9) & 0xFFFF_FFFF  // of a step, in units of 2^-32
            let jitter = (fraction &* step) &>> 32
            let place = i &* step &+ jitter
            unsafe sample[i] = x[place]
            guard let feedback = unsafe feedback else { continue }
            // An element that was chosen last time has no residual.
            let residual = unsafe feedback.vector[place]
            guard unsafe residual.magnitude.bitPattern < feedback.leastChosen(from: place) else { continue }
            unsafe sample[i] = x[place].addingProduct(residual, feedback.factor)
        }
        return size
    }

    /// Estimates the `rank`-th largest magnitude of the sample, to about one percent: five passes find its exponent and
    /// seven bits of its fraction.
    private func roughMagnitude(atRank rank: Int, _ size: Int) -> UInt32 {
        var search = Search(low: 0, high: Self.infinity, reachingLow: size)
        for _ in 0..<5 where search.high - search.low >= 8 && search.reachingLow != rank {
            unsafe narrow(&search, around: rank, sample, size)
        }
        return search.low
    }

    /// The cut for the k largest floats of x if it has the magnitude of `candidate`; otherwise nil.
    private func confirmCut(_ candidate: Cut, at k: Int, of x: UnsafePointer<Float>) -> Cut? {
        unsafe thresholds[0] = candidate.magnitude
        for j in 1..<7 { unsafe thresholds[j] = candidate.magnitude + 1 }
        unsafe countMagnitudes(x, selection.count)
        let reaching = unsafe counts[0]
        let exceeding = unsafe counts[1]
        guard reaching >= k && exceeding < k else { return nil }
        return Cut(magnitude: candidate.magnitude, ties: k - exceeding)
    }

    /// The range low ..< high in which a threshold lies, and how many magnitudes reach its ends.
    private struct Search {
        var low, high: UInt32
        var reachingLow: Int
        var reachingHigh = 0
    }

    /// Finds the exact cut for the k largest of `count` floats.
    private func findCut(at k: Int, of x: UnsafePointer<Float>, count: Int) -> Cut {
        @inline(__always) func magnitude(_ i: Int) -> UInt32 { unsafe x[i].bitPattern & (UInt32.max >> 1) }
        var smallest = UInt32.max >> 1
        var largest = UInt32(0)
        for i in 0..<count {
            smallest = min(smallest, magnitude(i))
            largest = max(largest, magnitude(i))
        }
        var search = Search(low: min(smallest, largest), high: largest + 1, reachingLow: count)
        while search.reachingLow != k {
            if search.high - search.low == 1 { return Cut(magnitude: search.low, ties: k - search.reachingHigh) }
            unsafe narrow(&search, around: k, x, count)
        }
        // Exactly k magnitudes reach `low`, so the smallest of them is the threshold. Those below `low` wrap around.
        var distance = UInt32.max
        var ties = UInt32(0)
        for i in 0..<count { distance = min(distance, magnitude(i) &- search.low) }
        let threshold = search.low &+ distance
        for i in 0..<count { ties &+= magnitude(i) == threshold ? 1 : 0 }
        return Cut(magnitude: threshold, ties: Int(ties))
    }

    /// Narrows the search to an eighth. Invariant: at least k magnitudes reach `low`, and fewer than k reach `high`.
    private func narrow(_ search: inout Search, around k: Int, _ x: UnsafePointer<Float>, _ count: Int) {
        let width = search.high - search.low
        for j in 0..<7 {
            let step = width >= 8 ? UInt32(UInt64(width) * UInt64(j + 1) / 8) : min(width, UInt32(j + 1))
            unsafe thresholds[j] = search.low + step
        }
        unsafe countMagnitudes(x, count)
        for j in 0..<7 {
            guard unsafe counts[j] >= k else {
                search.high = unsafe thresholds[j]
                search.reachingHigh = unsafe counts[j]
                return
            }
            search.low = unsafe thresholds[j]
            search.reachingLow = unsafe counts[j]
        }
    }

    // MARK: Choosing

    /// Chooses all elements that reach a threshold. Returns their number, or nil if `selection` has no room for them.
    /// With `feedback`, the residual is added to every element, even if the result is nil.
    private mutating func collect(
        atLeast threshold: UInt32, _ x: UnsafePointer<Float>, _ feedback: Feedback?
    ) -> Int? {
        selection.kept = 0
        var fits = true
        for block in 0..<selection.keptOfBlock.count {
            let before = selection.kept
            let range = selection.range(ofBlock: block)
            if let feedback = unsafe feedback {
                for run in unsafe feedback.runs(of: range) {
                    fits = fits && selection.kept + run.count <= selection.capacity
                    if fits {
                        unsafe appendSums(x, feedback, run, atLeast: threshold)
                    } else {
                        unsafe addFeedback(x, feedback, run)
                    }
                }
            } else {
                guard unsafe append(x, range, atLeast: threshold) else { return nil }
            }
            unsafe selection.keptOfBlock.pointer[block] = UInt32(selection.kept - before)
        }
        return fits ? selection.kept : nil
    }

    /// Chooses all elements above the threshold, and the first `cut.ties` elements that equal it.
    private mutating func choose(_ cut: Cut, of x: UnsafePointer<Float>) -> Cut {
        selection.kept = 0
        var tiesLeft = cut.ties
        for block in 0..<selection.keptOfBlock.count {
            let before = selection.kept
            let range = selection.range(ofBlock: block)
            let start = range.lowerBound
            let end = range.upperBound
            // Elements that equal the cut are chosen only if they are before `tiesEnd`.
            var tiesEnd = start
            if tiesLeft > 0 {
                unsafe thresholds[0] = cut.magnitude
                for j in 1..<7 { unsafe thresholds[j] = cut.magnitude + 1 }
                unsafe countMagnitudes(x + start, end - start)
                let tiesInBlock = unsafe counts[0] - counts[1]  // reaching minus exceeding
                tiesEnd = end
                if tiesInBlock > tiesLeft {
                    tiesEnd = start
                    while tiesLeft > 0 {
                        if unsafe x[tiesEnd].magnitude.bitPattern == cut.magnitude { tiesLeft -= 1 }
                        tiesEnd += 1
                    }
                } else {
                    tiesLeft -= tiesInBlock
                }
            }
            _ = unsafe append(x, start..<tiesEnd, atLeast: cut.magnitude)
            _ = unsafe append(x, tiesEnd..<end, atLeast: cut.magnitude + 1)
            unsafe selection.keptOfBlock.pointer[block] = UInt32(selection.kept - before)
        }
        return cut
    }

    /// Removes the chosen elements that are not among the k largest.
    private mutating func filter(_ cut: Cut) -> Cut {
        let places = unsafe selection.places.pointer
        let values = unsafe selection.values
        var ties = cut.ties
        var from = 0
        var to = 0
        for block in 0..<selection.keptOfBlock.count {
            let before = to
            let end = unsafe from + Int(selection.keptOfBlock.pointer[block])
            while from < end {
                let value = unsafe values[from]
                let magnitude = value.magnitude.bitPattern
                let isTie = magnitude == cut.magnitude && ties > 0
                // Every element is copied, and `to` advances only past those that stay.
                unsafe places[to] = places[from]
                unsafe values[to] = value
                ties &-= isTie ? 1 : 0
                to &+= (magnitude > cut.magnitude || isTie) ? 1 : 0
                from &+= 1
            }
            unsafe selection.keptOfBlock.pointer[block] = UInt32(to - before)
        }
        selection.kept = to
        return cut
    }

    // MARK: Dispatch by instruction set

    /// Appends the elements of a range within one block that reach a threshold. Returns whether there was room.
    private mutating func append(_ x: UnsafePointer<Float>, _ range: Range<Int>, atLeast threshold: UInt32) -> Bool {
        // A block has 2^16 elements, so the low 16 bits of an index are its place in the block.
        let firstPlace = UInt16(truncatingIfNeeded: range.lowerBound)
        // The buffers have 64 spare elements. The kernel returns -1 if it would need them.
        let room = selection.capacity + 64 - selection.kept
        let places = unsafe selection.places.pointer + selection.kept
        let values = unsafe selection.values + selection.kept
        var appended = 0
        #if arch(x86_64)
            if instructions == .avx512 {
                appended = unsafe KernelsAVX512.wideCollectMagnitudes(
                    x + range.lowerBound, count: range.count, threshold: threshold, first: firstPlace, capacity: room,
                    places: places, values: values)
                selection.kept += max(0, appended)
                return appended >= 0
            }
        #endif
        appended = unsafe wideCollectMagnitudes(
            x + range.lowerBound, count: range.count, threshold: threshold, first: firstPlace, capacity: room,
            places: places, values: values)
        selection.kept += max(0, appended)
        return appended >= 0
    }

    private func countMagnitudes(_ x: UnsafePointer<Float>, _ count: Int) {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideCountMagnitudes(x, count: count, thresholds: thresholds, into: counts)
            }
        #endif
        unsafe wideCountMagnitudes(x, count: count, thresholds: thresholds, into: counts)
    }

    /// Computes v = x + factor * r for a run of elements within one block, and appends the elements of v that reach a
    /// threshold. `selection` must have room for the whole run.
    private mutating func appendSums(
        _ x: UnsafePointer<Float>, _ feedback: Feedback, _ run: Range<Int>, atLeast threshold: UInt32
    ) {
        let start = run.lowerBound
        let count = run.count
        let firstPlace = UInt16(truncatingIfNeeded: start)
        let places = unsafe selection.places.pointer + selection.kept
        let values = unsafe selection.values + selection.kept
        #if arch(x86_64)
            if instructions == .avx512 {
                selection.kept += unsafe KernelsAVX512.wideCollectSums(
                    x + start, feedback: feedback.vector + start, factor: feedback.factor,
                    chosen: feedback.leastChosen(from: start), count: count, threshold: threshold, first: firstPlace,
                    masks: masks, places: places, values: values)
                return
            }
        #endif
        selection.kept += unsafe wideCollectSums(
            x + start, feedback: feedback.vector + start, factor: feedback.factor,
            chosen: feedback.leastChosen(from: start),
            count: count, threshold: threshold, first: firstPlace, masks: masks, places: places, values: values)
    }

    /// Computes v = x + factor * r for a run of elements, and stores it in `feedback.vector`.
    private func addFeedback(_ x: UnsafePointer<Float>, _ feedback: Feedback, _ run: Range<Int>) {
        let start = run.lowerBound
        let count = run.count
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideAddFeedback(
                    x + start, feedback: feedback.vector + start, factor: feedback.factor,
                    chosen: feedback.leastChosen(from: start), count: count)
            }
        #endif
        unsafe wideAddFeedback(
            x + start, feedback: feedback.vector + start, factor: feedback.factor,
            chosen: feedback.leastChosen(from: start),
            count: count)
    }

    private func clearMagnitudes(_ u: UnsafeMutablePointer<Float>, _ count: Int, atLeast chosen: UInt32) {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideClearMagnitudes(u, count: count, chosen: chosen)
            }
        #endif
        unsafe wideClearMagnitudes(u, count: count, chosen: chosen)
    }
}
