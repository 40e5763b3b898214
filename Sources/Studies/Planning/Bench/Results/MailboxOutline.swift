// Formats the default output of `relaxed bench mailboxes`. The main thread uses this code.

import Benchmarks
import Platform
import Reporting

/// A line for each mailbox, with its median times at a few sizes and its rate at the largest.
struct MailboxOutline {
    /// The rows of each mailbox, by size.
    private let sweeps: [[MailboxRow]]

    init(_ rows: [MailboxRow]) { sweeps = rows.grouped(by: \.mailbox) }

    var text: String {
        // After an interruption, the last sweep may be shorter than the first.
        guard let first = sweeps.first, let largest = first.last else { return "" }
        var fields: [TableField<[MailboxRow]>] = [.text("mailbox") { $0[0].mailbox.name }]
        fields += first.evenlySpacedIndices(atMost: 4).map { i -> TableField<[MailboxRow]> in
            .number(Quantity.bytes(first[i].bytes)) { i < $0.count ? Quantity.seconds($0[i].seconds.p50Seconds) : "-" }
        }
        fields.append(
            .number("rate", unit: "GB/s") { rows in
                CollectiveRow.gigabytes(
                    rows.first { $0.bytes == largest.bytes }.map { Double($0.bytes) / $0.seconds.p50Seconds })
            })
        let note =
            "the rate is at \(Quantity.bytes(largest.bytes)), "
            + "where memcpy makes \(CollectiveRow.gigabytes(largest.copyBytesPerSecond)) GB/s"
        return TextTable(sweeps, fields).rendered(width: Terminal.shortWidth) + note.wrapped() + "\n"
    }
}
