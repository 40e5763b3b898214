// Holds the texts that `bench` and `advise` add to a recommended codec. The main thread uses this code.

package import Collectives
import Platform
import Reporting

/// The words for the alternative to a codec that hampers Adam.
package enum AdamAdvice {
    /// Introduces the best contestant that suits Adam.
    package static let lead = "for Adam and its relatives"
    package static let reason =
        "Adam gains less per step if a codec drops coordinates, as top-k does, or their sizes, as sign does."
}

extension CodecTime {
    /// The option that gives training this codec time. Three digits suffice, because a measured time is less precise.
    package var option: String {
        guard case .perMegabyte(let seconds) = self else { return "\(Setting.codecTime) \(self)" }
        return "\(Setting.codecTime) \(Quantity.typedSeconds(seconds, digits: 3))"
    }
}
