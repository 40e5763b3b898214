// Writes the messages of a timeline as JSON.

package import SwitchModel

extension Timeline {
    /// Appends the elements of a list, with one object for each message.
    package func addEvents(to json: inout GrowingText) {
        for (index, passage) in passages.enumerated() {
            json += (index == 0 ? "" : ",") + "\n    {\"from\": \(passage.from), \"to\": \(passage.to)"
            json += ", \"megabytes\": " + NumberText.exact(passage.megabytes) + ", \"at\": "
            json += text(of: passage.at) + ", \"start\": " + text(of: passage.start)
            json += ", \"end\": " + text(of: passage.end) + "}"
        }
    }

    /// `origin` plus `seconds`, with up to 15 decimal places. That can be more digits than a `Double` has.
    private func text(of seconds: Double) -> String {
        guard origin > 0, seconds < 1e15 else { return NumberText.exact(origin + seconds) }
        // The fractions are added as integers, in units of 10^-15 seconds.
        let unitsPerSecond = 1_000_000_000_000_000
        func fractionUnits(_ time: Double) -> Int {
            Int(((time - time.rounded(.down)) * Double(unitsPerSecond)).rounded())
        }
        let (carry, fraction) = (fractionUnits(origin) + fractionUnits(seconds)).quotientAndRemainder(
            dividingBy: unitsPerSecond)
        // The leading 1 keeps the fraction's leading zeros.
        var digits = String(unitsPerSecond + fraction).dropFirst()
        while digits.count > 1 && digits.last == "0" { digits.removeLast() }
        return "\(Int(origin) + Int(seconds) + carry).\(digits)"
    }
}
