#!/usr/bin/env perl
# A set that only grows, without any library for nodes. Who learns something tells everybody, and
# everything that it knows with it: so the last word mends what was lost before.
use strict;
use warnings;
use JSON::PP;

$| = 1;
my $json = JSON::PP->new->canonical;
my ($me, @peers, %elements);

sub say_to {
    my ($dest, $body) = @_;
    print $json->encode({ src => $me, dest => $dest, body => $body }), "\n";
}

sub known { return [map { $_ + 0 } sort keys %elements] }

sub learn {
    my @news = grep { !$elements{$_}++ } @_;
    return unless @news;
    say_to($_, { type => "merge", elements => known() }) for @peers;
}

while (my $line = <STDIN>) {
    my $message = $json->decode($line);
    my $body = $message->{body};
    my %answer = (type => "$body->{type}_ok", in_reply_to => $body->{msg_id});
    if ($body->{type} eq "init") {
        $me = $body->{node_id};
        @peers = grep { $_ ne $me } @{ $body->{node_ids} };
    } elsif ($body->{type} eq "merge") {
        learn(@{ $body->{elements} });
        next;
    } elsif ($body->{type} eq "add") {
        learn($body->{element});
    } elsif ($body->{type} eq "read") {
        $answer{value} = known();
    }
    say_to($message->{src}, \%answer);
}
