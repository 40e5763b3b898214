// Writes the messages of a timeline as JSON.

package import SwitchModel

extension Timeline {
    /// Appends the elements of a list, with one object for each message.
    package func addEvents(to json: inout GrowingText) {
        for (index, passage) in passages.enumerated() {
            json += (index == 0 ? "" : ",") + "\n    {\"from\": \(passage.from), \"to\": \(passage.to)"
            json += ", \"megabytes\": " + NumberText.exact(passage.megabytes) + ", \"at\": "
            json += NumberText.exact(passage.at) + ", \"start\": " + NumberText.exact(passage.start)
            json += ", \"end\": " + NumberText.exact(passage.end) + "}"
        }
    }
}
