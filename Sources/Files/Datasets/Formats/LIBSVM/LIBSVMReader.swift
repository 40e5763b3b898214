// Reads LIBSVM text into a data set. The reading thread fetches the text in portions, and the workers parse them.

package import Platform

/// Reads LIBSVM text, plain or compressed, from a file or standard input, with all workers of a team.
///
/// The text is read in rounds of `roundBytes`, and each round is cut into chunks of whole lines. The workers go through
/// the chunks twice. First they count rows and nonzeros, so that the arrays grow to the exact size without copying.
/// Then they parse straight into the arrays. The result does not depend on the number of workers. Besides the arrays,
/// memory holds two rounds of text.
package struct LIBSVMReader: Sendable {
    /// The number of bytes of text that are read and parsed at a time.
    package var roundBytes = 16 << 20
    /// The approximate number of bytes in a chunk.
    package var chunkBytes: Int
    /// Whether features count from 0 even if the file has no feature 0. If it has one, they always do.
    package var countsFromZero = false
    /// The label file for a SciPy sparse matrix, which stores no labels.
    package var labels: String?
    private let team: WorkerTeam

    package init(team: WorkerTeam) {
        self.team = team
        // Eight chunks per worker in a round of the default size, but from 16 to 64 KiB each.
        chunkBytes = min(64 << 10, max(16 << 10, (16 << 20) / (8 * team.count)))
    }

    /// Reads the rows at `path`, or on standard input for `-`. The labels are as in the file, and `textBytes` is the
    /// size of the text.
    ///
    /// Throws if the file does not exist, has no row or changes while it is read, or if compressed data are damaged.
    /// Also throws for the first line that is not `LABEL INDEX:VALUE …`, with finite values and ascending indices from
    /// 0 or 1 to 4294967294.
    package func read(_ path: String) throws(InputError) -> (dataset: SparseDataset, textBytes: Int) {
        try read(DataInput(path, format: .libsvm))
    }

    /// Reads the rows of an opened input. Throws the same errors as the overload that takes a path.
    package func read(_ input: DataInput) throws(InputError) -> (dataset: SparseDataset, textBytes: Int) {
        let rows = try read(input, fieldCount: 1)
        return (rows.dataset, rows.textBytes)
    }

    /// Reads rows. In libffm's format `FIELD:INDEX:VALUE`, `fieldCount` fields get features of their own. With 1, the
    /// fields are ignored, and with nil, the number is derived from the rows.
    func read(_ input: DataInput, fieldCount: Int?) throws(InputError) -> ParsedRows {
        try input.checkingForChanges { () throws(InputError) in
            if let rows = try SparseMatrix(input)?.dataset(labels: labels, fromZero: countsFromZero, team: team) {
                return ParsedRows(dataset: rows, textBytes: rows.byteCount)
            }
            let source = try input.source(roundBytes: roundBytes)
            var rounds = try RowRounds(name: input.name, team: team, chunkBytes: chunkBytes)
            while let text = unsafe try source.nextRound() {
                unsafe try rounds.append(text, from: source)
            }
            return try rounds.finish(fromZero: countsFromZero, fieldCount: fieldCount)
        }
    }
}
