// Samples the nonzeros of minibatches on sparse rows. The coordinator's thread uses this code.

internal import Collectives
internal import Measurement
internal import Platform

extension ListSample {
    private static let mostNonzeros = 1 << 15
    private static let mostPieces = 128

    /// Each piece is a minibatch of evenly spaced rows, or a part of one that is too large.
    init(of problem: any SparseRowProblem, batchSize: Int) {
        let rowCount = problem.rowCount
        let affordableRows = max(16, Self.mostNonzeros / (1 + problem.summary.train.nonzeros / rowCount))
        let rowsPerPiece = max(1, min(batchSize, min(rowCount, affordableRows) / 2))
        let pieceCount = min(Self.mostPieces, min(rowCount, affordableRows) / rowsPerPiece)
        let runs = UnsafeMutablePointer<ParameterRun>.allocate(capacity: problem.mostRunsPerRow)
        defer { unsafe runs.deallocate() }
        let pieces = (0..<pieceCount).map { piece in
            var seen: Set<Int> = []
            var ranges: [Range<Int>] = []
            for k in 0..<rowsPerPiece {
                let row = (k * pieceCount + piece) * rowCount / (rowsPerPiece * pieceCount)
                for index in 0..<(unsafe problem.findParameters(of: row, runs)) {
                    let run = unsafe runs[index]
                    if seen.insert(run.first).inserted { ranges.append(run.first..<run.first + run.count) }
                }
            }
            return ranges
        }
        self.init(
            count: problem.parameterCount, pieces: pieces, piecesPerGradient: Double(batchSize) / Double(rowsPerPiece),
            population: Double(rowCount) / Double(rowsPerPiece))
    }
}
