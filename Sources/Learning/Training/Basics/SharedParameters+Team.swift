// Divides passes over a whole model among the threads of a team. The coordinator calls them while no worker trains.

internal import Kernels
internal import Platform
internal import Synchronization

/// The part of `count` floats that belongs to one of N `ranks`: whole cache lines.
func lines(of rank: Int, among ranks: Int, floats count: Int) -> Range<Int> {
    let lineCount = (count + lineFloats - 1) / lineFloats
    let start = lineCount * rank / ranks * lineFloats
    let end = lineCount * (rank + 1) / ranks * lineFloats
    return min(count, start)..<min(count, end)
}

extension SharedParameters {
    static var pageFloats: Int { Page.bytes / MemoryLayout<Float>.stride }

    /// Calls `body` for parts of the coordinates that together cover all.
    private func inParts(_ team: WorkerTeam, _ body: @Sendable (Range<Int>) -> Void) {
        if count <= Self.blockLength { return body(0..<count) }
        team.forEachBlock(of: count, length: Self.blockLength, body)
    }

    func copy(from other: SharedParameters, team: WorkerTeam) {
        precondition(count == other.count, "\(other.count) coordinates into \(count)")
        inParts(team) { copy($0, from: other) }
    }

    /// Like `copy(from:team:)`, but does not touch pages that are zero in both models.
    func copyChanges(from other: SharedParameters, team: WorkerTeam) {
        precondition(count == other.count, "\(other.count) coordinates into \(count)")
        inParts(team) { unsafe other.copy($0, sparingZerosOf: floats) }
    }

    /// Makes the operating system allocate the pages of a model that is still 0.
    func allocatePages(team: WorkerTeam) {
        inParts(team) { part in
            for j in stride(from: part.lowerBound, to: part.upperBound, by: Self.pageFloats) { unsafe floats[j] = 0 }
        }
    }

    /// Copies the coordinates `range` of `other` into this model, at positions offset by `shift`.
    @inline(__always) func copy(_ range: Range<Int>, from other: SharedParameters, shift: Int = 0) {
        unsafe UnsafeMutableRawPointer(pointer + range.lowerBound + shift).copyMemory(
            from: other.pointer + range.lowerBound, byteCount: MemoryLayout<Float>.stride * range.count)
    }

    func isFinite(team: WorkerTeam) -> Bool {
        // Relaxed: the end of the team's run orders the store before the load.
        let isFinite = Atomic(true)
        inParts(team) { part in
            if !areFinite(part) { isFinite.store(false, ordering: .relaxed) }
        }
        return isFinite.load(ordering: .relaxed)
    }
}
