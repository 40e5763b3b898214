// Shows the staleness in the log of another program.

package import Measurement

/// The output of `relaxed staleness --log`.
package struct LogReport {
    private let record: RunRecord

    package init(_ record: RunRecord) { self.record = record }

    /// The default output: the distribution of tau.
    package var text: String {
        let heading = Paragraphs.wrapped([TauTable.title, "The log has \(Quantity.grouped(record.updates)) updates."])
        let table = TauTable([StudiedConfig([record])], showsNames: false)
        return Paragraphs.joined([heading, table.text()])
    }

    /// How well probability distributions fit tau, after an empty line. Empty if none was fitted.
    package var fits: String {
        let table = StudyTable(lawsOf: [StudiedConfig([record])]).text
        return table.isEmpty ? "" : "\n\(StudyTable.titleOfLaws)\n\n\(table)"
    }
}
